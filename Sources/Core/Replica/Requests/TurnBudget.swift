public import Admission

/// The work that requests may still cause on the loop in this turn, for each of `Lane.onLoop`, in the unit of `Keyspace.work`.
public struct TurnBudget: Sendable {
    var lookups: Int
    var reads: Int
    var longReads: Int
    var judging: Int

    public init(each work: Int) { (lookups, reads, longReads, judging) = (work, work, work, work) }

    var total: Int { lookups + reads + longReads + judging }

    public subscript(lane: Lane) -> Int {
        get {
            switch lane {
            case .lookups: lookups
            case .reads: reads
            case .longReads: longReads
            case .judging: judging
            default: preconditionFailure("only lanes on the loop have a budget")
            }
        }
        set {
            switch lane {
            case .lookups: lookups = newValue
            case .reads: reads = newValue
            case .longReads: longReads = newValue
            case .judging: judging = newValue
            default: preconditionFailure("only lanes on the loop have a budget")
            }
        }
    }
}
