import Base

/// One run of a whole cluster on a virtual network, virtual disks and virtual time. The members are the production's
/// `Replica`, with everything in it; what stands around them does what `Server` does.
public struct Simulation {
    private let plan: Plan
    private let trace: ((TraceLine) -> Void)?
    /// Of a plan with several clusters, which run one after the other.
    private var total = RunResult(
        traceHash: 0, statistics: Statistics(), history: History(), linearizability: Linearizability(), coverage: Coverage())

    public init(_ plan: Plan, trace: ((TraceLine) -> Void)? = nil) {
        self.plan = plan
        self.trace = trace
    }

    public mutating func run() -> RunResult {
        if let trial = plan.trial {
            judge(trial)
        } else if plan.installations.isEmpty {
            return World(plan, sink: trace).run()
        }
        for kind in plan.installations where total.violation == nil {
            let installation = Installation(plan, kind, sink: continuedTrace)
            installation.run()
            add(installation)
        }
        return total
    }

    private mutating func judge(_ trial: Trial) {
        guard let sick = service(in: trial), let healthy = service(in: trial.variant(nil)) else { return }
        let dead = trial.conditions[trial.subject] == .dead ? nil : service(in: trial.variant(.dead))
        guard total.violation == nil, let breach = trial.breach(in: sick, dead: dead, healthy: healthy) else { return }
        total.violation = Violation(checker: "service", what: breach, at: .zero + total.statistics.virtualTime)
    }

    /// Nil if a checker has ended the run.
    private mutating func service(in trial: Trial) -> ServiceRecord? {
        var plan = plan
        plan.trial = trial
        let world = World(plan, sink: continuedTrace)
        _ = world.run()
        add(world)
        return total.violation == nil ? world.service : nil
    }

    /// Goes on where the cluster before has ended.
    private var continuedTrace: ((TraceLine) -> Void)? {
        trace.map { [elapsed = total.statistics.virtualTime] trace in
            { line in
                var later = line
                later.at = line.at + elapsed
                trace(later)
            }
        }
    }

    private mutating func add(_ fleet: Fleet) {
        let elapsed = total.statistics.virtualTime
        total.violation = fleet.violation.map { Violation(checker: $0.checker, what: $0.what, at: $0.at + elapsed) }
        total.traceHash = total.traceHash &* 31 ^ fleet.hash.value
        fleet.statistics.virtualTime = Interval(nanoseconds: fleet.now)
        total.statistics.add(fleet.statistics)
    }
}
