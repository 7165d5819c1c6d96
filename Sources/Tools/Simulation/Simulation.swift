import Base

/// One run of a whole cluster on a virtual network, virtual disks and virtual time. The members are the production's
/// `Replica`, with everything in it; what stands around them does what `Server` does.
public struct Simulation {
    private let plan: Plan
    private let trace: ((TraceLine) -> Void)?

    public init(_ plan: Plan, trace: ((TraceLine) -> Void)? = nil) {
        self.plan = plan
        self.trace = trace
    }

    public mutating func run() -> RunResult {
        var result = World(plan, sink: trace).run()
        var elapsed = result.statistics.virtualTime
        for kind in plan.installations where result.violation == nil {
            let installation = Installation(plan, kind, after: elapsed, sink: trace)
            installation.run()
            result.violation = installation.violation
            result.traceHash ^= installation.hash.value
            elapsed = elapsed + (installation.now - .zero)
        }
        return result
    }
}
