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
        if let ailment = plan.followingAilment, result.violation == nil {
            var short = Plan(
                seed: plan.seed, members: plan.seed.isMultiple(of: 2) ? 3 : 5, groups: FaultGroups.none, storm: Ailment.duration)
            short.add(ailment)
            let later = trace.map { trace in
                { (line: TraceLine) in
                    trace(TraceLine(at: line.at + elapsed, member: line.member, text: line.text, isTurningPoint: line.isTurningPoint))
                }
            }
            let run = World(short, sink: later).run()
            result.violation = run.violation.map { Violation(checker: $0.checker, what: $0.what, at: $0.at + elapsed) }
            result.traceHash ^= run.traceHash
        }
        return result
    }
}
