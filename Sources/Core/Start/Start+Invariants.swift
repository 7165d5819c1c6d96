import Base
import Consensus

extension Start {
    /// The first invariant that does not hold between two steps.
    package var brokenInvariant: String? {
        var invariants = Invariants()
        let evidence = phase.check?.evidence
        let repair = phase.check?.repair
        switch verdict {
        case .run:
            invariants.expect(evidence?.hasPassed == true, otherwise: "it runs without having passed the check")
            invariants.expect(evidence?.own.form == .intact, otherwise: "it runs on data that is damaged or etcd's")
            invariants.expect(evidence?.record.hold == nil, otherwise: "it runs, although its record holds it")
            invariants.expect(!history.mustForce, otherwise: "it runs without having been forced")
        case .hold:
            invariants.expect(obstacle != nil, otherwise: "it is held, and does not say why")
            invariants.expect(repair != .running && repair != .stuck, otherwise: "it repairs data that is held")
        case .wait:
            invariants.expect(repair != .running || evidence?.hasPassed == true, otherwise: "it repairs without having passed the check")
        case .refuse, .fail, .startOver: break
        }
        return invariants.broken
    }
}
