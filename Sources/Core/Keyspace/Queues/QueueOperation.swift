import Base

/// A write to a work queue (proto/swiftwater/v1/queue.proto).
public struct QueueOperation: Hashable, Sendable {
    public enum Action: Hashable, Sendable {
        /// An empty ID is none, and so is a delay of 0.
        case put(payload: Bytes, id: Bytes = Bytes(), delayMs: UInt64 = 0)
        case take(JobTake)
        case finish(JobFinish)
        case cancel(id: Bytes)
        case retry(id: Bytes)
    }

    /// Of a queue's name, and of an ID.
    public static let longestName = 1 << 10
    public static let defaultAttempts: UInt32 = 5
    public static let defaultBackoffMs: UInt64 = 1_000

    public var keys: QueueKeys
    public var action: Action

    public init(_ queue: Bytes, _ action: Action) {
        keys = QueueKeys(queue)
        self.action = action
    }

    /// Quotas and rates never refuse these, or a full queue could not drain.
    public var drains: Bool {
        switch action {
        case .take, .finish: true
        case .put, .cancel, .retry: false
        }
    }

    /// Whether it may be a step of a transaction.
    var isStep: Bool {
        switch action {
        case .put, .finish, .cancel: true
        case .take, .retry: false
        }
    }

    /// Nil if it is within the limits.
    public func refusal(valueSize: Int = .max) -> Failure? {
        if let refusal = keys.refusal { return refusal }
        switch action {
        case .put(let payload, let id, let delayMs):
            guard payload.count <= valueSize else {
                return Failure(.resourceExhausted, "the payload is \(payload.count) bytes; the limit is \(valueSize)")
            }
            return Self.refusal(ofID: id) ?? Self.refusal(of: "the delay", delayMs)
        case .take: return nil
        case .finish(let finish):
            guard (1...JobTake.mostClaims).contains(finish.results.count) else {
                return Failure(.invalidArgument, "a request must finish 1 to \(JobTake.mostClaims) jobs")
            }
            guard finish.results.allSatisfy({ !$0.job.isEmpty && $0.token != 0 }) else {
                return Failure(.invalidArgument, "each job needs the name and the token with which it was taken")
            }
            return Self.refusal(of: "the backoff", finish.backoffMs) ?? Self.refusal(of: "the time to keep an ID", finish.keepMs)
        case .cancel(let id), .retry(let id):
            return id.isEmpty ? Failure(.invalidArgument, "the job's ID is empty") : Self.refusal(ofID: id)
        }
    }

    private static func refusal(ofID id: Bytes) -> Failure? {
        id.count <= longestName ? nil : Failure(.invalidArgument, "the job's ID is \(id.count) bytes long; the limit is \(longestName)")
    }

    private static func refusal(of subject: String, _ milliseconds: UInt64) -> Failure? {
        milliseconds <= Lease.timesToLive.upperBound ? nil : Failure(.invalidArgument, "\(subject) must be at most 365 days")
    }
}

extension Command {
    /// Without the steps that finish jobs, which no rate counts.
    public var besideFinishing: Command {
        guard case .transact(var transaction) = asOperation else { return self }
        transaction.operations.removeAll(where: \.drainsQueue)
        return .transaction(transaction)
    }
}

extension Operation {
    var drainsQueue: Bool { if case .queue(let operation) = self { operation.drains } else { false } }
}

extension QueueKeys {
    /// Nil for a valid name.
    public var refusal: Failure? {
        guard (1...QueueOperation.longestName).contains(name.count) else {
            return Failure(.invalidArgument, "a queue's name must have 1 to \(QueueOperation.longestName) bytes, not \(name.count)")
        }
        guard let outer = Self.parse(prefix) else { return nil }
        return Failure(.invalidArgument, "the name \(name.brief) is among the keys of the queue \(outer.keys.name.brief): choose another")
    }
}

public struct JobTake: Hashable, Sendable {
    /// `granted` for the worker's lease, or `own` for a private lease for each claim.
    public var lease: KeyLease
    /// With 0, it only repeats a lost response.
    public var most: UInt32
    /// The newest token that the worker has received.
    public var after: UInt64
    public var attempts: UInt32
    /// Of the queue's claims; 0: none.
    public var limit: UInt32

    /// `attempts`: 0 for the default.
    public init(_ lease: KeyLease, most: UInt32 = 1, after: UInt64 = 0, attempts: UInt32 = 0, limit: UInt32 = 0) {
        self.lease = lease
        self.most = most
        self.after = after
        self.attempts = attempts == 0 ? QueueOperation.defaultAttempts : attempts
        self.limit = limit
    }
}

public struct JobFinish: Hashable, Sendable {
    public var results: [JobResult]
    public var attempts: UInt32
    /// The delay after the first attempt, which doubles with each further one; 0: none.
    public var backoffMs: UInt64
    /// How long a successful job's ID stays in use.
    public var keepMs: UInt64

    /// `attempts`: 0 for the default.
    public init(_ results: [JobResult], attempts: UInt32 = 0, backoffMs: UInt64 = QueueOperation.defaultBackoffMs, keepMs: UInt64 = 0) {
        self.results = results
        self.attempts = attempts == 0 ? QueueOperation.defaultAttempts : attempts
        self.backoffMs = backoffMs
        self.keepMs = keepMs
    }
}

public struct JobResult: Hashable, Sendable {
    public static let longestError = 1 << 10

    /// See `Job.name`.
    public var job: Bytes
    public var token: UInt64
    /// Nil for success.
    public let error: Bytes?

    public init(_ job: Bytes, token: UInt64, error: Bytes? = nil) {
        self.job = job
        self.token = token
        self.error = error?.cut(to: Self.longestError)
    }
}

/// The answer to a `QueueOperation`, case by case.
public enum QueueResult: Hashable, Sendable {
    case put(id: Bytes, isDuplicate: Bool)
    case taken([Job])
    /// The names of the jobs whose claims were lost.
    case finished(lost: [Bytes])
    case cancelled(Bool)
    case retried(Bool)

    public var size: Int {
        switch self {
        case .put(let id, _): 16 + id.count
        case .taken(let jobs): jobs.reduce(16) { $0 + $1.resultSize }
        case .finished(let lost): lost.reduce(16) { $0 + 16 + $1.count }
        case .cancelled, .retried: 16
        }
    }
}
