#if NIO
import SwiftwaterProtobuf

/// The result of putting a job.
public struct JobReceipt: Sendable, Hashable {
    /// The given ID, or else a new one.
    public let id: Key
    /// The ID was in use, so nothing was added.
    public let isDuplicate: Bool

    init(_ proto: ProtoPutJobResponse) {
        id = Key(data: proto.id)
        isDuplicate = proto.duplicate
    }
}

/// The number of a queue's jobs in each state.
public struct JobCounts: Sendable, Hashable {
    public let waiting: Int
    public let running: Int
    /// Jobs in their delay or backoff.
    public let delayed: Int
    public let dead: Int

    init(_ proto: ProtoQueueCounts) {
        waiting = Int(clamping: proto.waiting)
        running = Int(clamping: proto.running)
        delayed = Int(clamping: proto.delayed)
        dead = Int(clamping: proto.dead)
    }
}

/// A job that has used up its attempts.
public struct DeadJob<Payload: Sendable>: Sendable {
    private let job: ProtoJob
    private let queue: WorkQueue<Payload>

    init(_ job: ProtoJob, in queue: WorkQueue<Payload>) {
        self.job = job
        self.queue = queue
    }

    public var id: Key { Key(data: job.id) }
    /// Decodes the payload. If that fails, the error has the reason ``SwiftwaterError/Reason/undecodable``.
    public var payload: Payload { get throws { try queue.payload(of: job) } }
    /// The payload as it is stored.
    public var storedPayload: Value { .data(job.payload) }
    /// The number of the last attempt.
    public var attempt: Int { Int(clamping: job.attempt) }
    /// Why the last attempt failed.
    public var error: String { job.error }
}

/// One attempt at a job, as a handler gets it.
public struct ClaimedJob<Payload: Sendable>: Sendable {
    public let payload: Payload
    private let claim: Claim
    private let queue: WorkQueue<Payload>

    init(_ claim: Claim, in queue: WorkQueue<Payload>) throws {
        self.claim = claim
        self.queue = queue
        payload = try queue.payload(of: claim.job)
    }

    public var id: Key { Key(data: claim.job.id) }
    /// Counts from 1.
    public var attempt: Int { Int(clamping: claim.job.attempt) }
    /// A fencing token for other systems, greater than that of every earlier attempt.
    public var token: Revision { claim.job.token }

    /// Runs `body` as ``KeyValueStore/atomically(fence:_:)`` does in the queue's scope, and finishes the job in the same transaction.
    ///
    /// A conflict repeats only `body`. If the job was cancelled or its claim has ended, this writes nothing, and throws with the reason
    /// ``SwiftwaterError/Reason/claimLost``. After a commit the job is done, whether the handler returns or throws.
    @discardableResult
    public func commit<Result>(_ body: (TypedTransactionScope<Payload>) async throws -> Result) async throws -> Result {
        try await commit(in: queue.scope, body)
    }

    /// Commits as ``commit(_:)`` does, with the keys and values of another scope of the same client.
    @discardableResult
    public func commit<Store: KeyValueStore, Result>(
        in store: Store, _ body: (TypedTransactionScope<Store.Content>) async throws -> Result
    ) async throws -> Result {
        guard !claim.isCommitted else { throw SwiftwaterError(.failedPrecondition, "job '\(id)' has committed already; commit only once") }
        let finish = QueueStep(.finishJobs(queue.calls.finishRequest([claim.result(error: nil)])), of: queue.calls)
        let result = try await store.atomically { transaction in
            try transaction.add(finish)
            return try await body(transaction)
        }
        claim.didCommit()
        return result
    }
}
#endif
