import Base
import Keyspace
import Wire

/// What a user can ask of a cluster, in one command: the same when typed at the prompt and in a shell.
enum Request: Equatable, Sendable {
    case operation(Operation)
    /// A get, strln or keys that is as fresh as this.
    case read(Operation, Wire.Consistency)
    /// A get that prints the value's bytes and nothing else.
    case rawValue(Operation, Wire.Consistency)
    /// Gets of several keys, all at one revision.
    case values([Operation])
    /// Counts the ranges that hold a key.
    case exists([KeyRange], at: UInt64, Wire.Consistency)
    /// The inner request holds the decimal reading of the ID.
    indirect case ambiguousLease(LeaseID, Request)
    case transaction(Transaction)
    /// Only when `revision` is still the one that last changed the key; 0: when there is no such key.
    case conditionalSet(key: Bytes, value: Value, revision: UInt64, lease: KeyLease? = nil)
    case compact(revision: UInt64)
    /// Tells how much of the past is kept.
    case history
    case setHistory(HistoryChange)
    case lease(LeaseOrder)
    /// Keys with their values, or how many there are.
    case range(Wire.RangeRequest)
    case du(UsageOrder)
    case quota(QuotaOrder)
    case lock(LockOrder)
    case status
    case members
    /// `limit` nil: all that there are. `node` nil: whichever member answers.
    case requestLog(from: UInt64, limit: UInt64?, node: String?)
    case addServer(name: String, address: String, isLearner: Bool)
    case removeServer(name: String, isForced: Bool = false)
    /// The member at `address` takes the place of the one called `name`.
    case replaceServer(name: String, address: String)
    case transferLeadership(name: String)
    case finalizeUpgrade
    case watch(WatchOrder)
    case lab(LabOrder)

    /// What a terminal shows while the answer is late; nil for requests that are meant to last.
    var activity: String? {
        switch self {
        case .watch, .lock, .lease(.keepAlive): nil
        case .addServer, .replaceServer: "waiting for the new member"
        case .ambiguousLease(_, let request): request.activity
        default: "waiting for the cluster"
        }
    }
}

/// What is wrong with a command line, and how it would be right. Exit code 64.
struct UsageError: Error, Equatable, Sendable, CustomStringConvertible {
    var message: String
    var hint: String?

    init(_ message: String, hint: String? = nil) {
        self.message = message.abridged
        self.hint = hint?.withAbridgedLines
    }

    var description: String { hint.map { "\(message)\n\($0)" } ?? message }
}

/// What `swiftwater` ends with (docs: the contract's exit codes); `lock` and `elect` end with what their command ended with.
public struct ExitCode: RawRepresentable, Sendable, Comparable {
    public var rawValue: Int32
    public init(rawValue: Int32) { self.rawValue = rawValue }

    static let done = ExitCode(rawValue: 0)
    static let noSuchKey = ExitCode(rawValue: 1)
    static let clusterError = ExitCode(rawValue: 2)
    static let noAnswer = ExitCode(rawValue: 3)
    static let usage = ExitCode(rawValue: 64)
    /// `inspect`, `restore`: what was read is damaged, or newer than this program.
    static let damaged = ExitCode(rawValue: 65)
    /// Somebody else has it.
    static let unavailable = ExitCode(rawValue: 69)
    static let diskError = ExitCode(rawValue: 74)

    /// `simulate`: a seed fails.
    static let seedFailed = ExitCode.noSuchKey

    public static func < (a: ExitCode, b: ExitCode) -> Bool { a.rawValue < b.rawValue }
}
