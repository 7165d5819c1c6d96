import Keyspace
import Replica

/// How clients' reads and writes have ended. The dashboard's charts show these counts, both live and from a member's memory.
public struct RequestResults: Equatable, Sendable {
    /// Reads and writes that succeeded. A transaction whose condition does not hold is among them.
    public var reads: UInt64 = 0
    public var writes: UInt64 = 0
    /// Reads and writes that ended with an error, or whose client gave up.
    public var failures: UInt64 = 0

    mutating func count(_ result: Answer.Result, isWrite: Bool) {
        if result.isError {
            failures += 1
        } else if isWrite {
            writes += 1
        } else {
            reads += 1
        }
    }

    func since(_ earlier: RequestResults) -> RequestResults {
        RequestResults(reads: reads - earlier.reads, writes: writes - earlier.writes, failures: failures - earlier.failures)
    }
}

extension Answer.Result {
    fileprivate var isError: Bool {
        switch self {
        case .failed: true
        case .outcome(let outcome): if case .failed = outcome.result { true } else { false }
        default: false
        }
    }
}
