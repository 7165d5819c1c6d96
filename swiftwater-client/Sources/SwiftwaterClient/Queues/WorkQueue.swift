#if NIO
import SwiftwaterProtobuf

extension KeyValueStore {
    /// Returns a work queue, whose payloads are values of this scope. This makes no call.
    ///
    /// The options belong to the workers and not to the stored queue, so give all workers the same ones.
    ///
    /// - Parameters:
    ///   - name: The queue. Its keys take up the prefix `name/`.
    ///   - attempts: How often a job may run before it becomes a dead letter.
    ///   - backoff: The delay after a job's first failure. It doubles with each attempt, up to an hour.
    ///   - limit: The most jobs that run at a time, across all workers.
    ///   - keep: The time for which the ID of a successful job stays in use.
    public func queue(
        _ name: some KeyConvertible, attempts: Int = 5, backoff: Duration = .seconds(1), limit: Int? = nil, keep: Duration = .zero
    ) throws -> WorkQueue<Content> {
        let name = name.asKey
        guard !name.data.isEmpty else { throw SwiftwaterError(.invalidArgument, "the queue's name is empty") }
        let calls = QueueCalls(
            transport: transport, timeout: timeout, name: try namespace.join(name).checkedQueueName(),
            attempts: try attempts.checkedCount("attempts"), limit: try limit?.checkedCount("limit") ?? 0,
            backoffMs: try backoff.checkedMilliseconds("backoff"), keepMs: try keep.checkedMilliseconds("keep"))
        return WorkQueue(name: name, scope: asScope, calls: calls)
    }
}

/// A queue of jobs. A job runs at least once, and ``ClaimedJob/commit(_:)`` applies its writes exactly once.
public struct WorkQueue<Payload: Sendable>: Sendable {
    /// Relative to the scope.
    public let name: Key
    let scope: Scope<Payload>
    let calls: QueueCalls

    /// Adds a job, unless its ID is in use.
    ///
    /// - Parameters:
    ///   - payload: The handler's input.
    ///   - id: It is in use while its job is in the queue or a dead letter, and for the queue's `keep` after a success.
    ///   - delay: The job does not run before this time has passed. Less than a second counts as a second.
    @discardableResult
    public func put(_ payload: Payload, id: (any KeyConvertible)? = nil, delay: Duration = .zero) async throws -> JobReceipt {
        JobReceipt(try await scope.transport.write(RPC.putJob, putRequest(payload, id: id, delay: delay), scope.retry()))
    }

    /// Counts the jobs in each state.
    public func counts() async throws -> JobCounts { try await calls.counts() }

    /// Streams the jobs that have used up their attempts, oldest first.
    public func dead() -> Feed<DeadJob<Payload>> {
        Feed { send in
            var request = ProtoShowQueueRequest()
            request.queue = calls.name.data
            request.state = .dead
            repeat {
                let page = try await scope.transport.call(RPC.showQueue, request, scope.retry())
                await send(page.jobs.map { DeadJob($0, in: self) })
                request.startAfter = page.next
            } while !request.startAfter.isEmpty
        }
    }

    /// Puts a dead letter at the end of the queue, with all of its attempts. Returns false if no dead letter has this ID.
    @discardableResult
    public func retry(_ id: some KeyConvertible) async throws -> Bool {
        var request = ProtoRetryJobRequest()
        request.queue = calls.name.data
        request.id = try id.asKey.checkedJobID().data
        return try await scope.transport.write(RPC.retryJob, request, scope.retry()).retried
    }

    /// Deletes a job in any state. A running job can then no longer commit. Returns false if no job has this ID.
    @discardableResult
    public func cancel(_ id: some KeyConvertible) async throws -> Bool {
        var request = ProtoCancelJobRequest()
        request.queue = calls.name.data
        request.id = try id.asKey.checkedJobID().data
        return try await scope.transport.write(RPC.cancelJob, request, scope.retry()).cancelled
    }

    func putRequest(_ payload: Payload, id: (any KeyConvertible)?, delay: Duration) throws -> ProtoPutJobRequest {
        guard case .data(let data) = try scope.namespace.encode(payload, for: name) else {
            throw SwiftwaterError(.invalidArgument, "the payload is a list; a job needs bytes, text or JSON")
        }
        var request = ProtoPutJobRequest()
        request.queue = calls.name.data
        request.payload = data
        if let id { request.id = try id.asKey.checkedJobID().data }
        request.delayMs = try delay.checkedMilliseconds("delay")
        return request
    }

    func payload(of job: ProtoJob) throws -> Payload { try scope.namespace.decode(.data(job.payload), of: name) }
}

extension Key {
    private static let longestQueueName = 1024
    private static let queueFolders: Set<Key> = [".jobs", ".claims", ".delays", ".ids", ".dead"]

    fileprivate func checkedQueueName() throws -> Key {
        let parts = data.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst().map { Key($0) }
        if let folder = parts.first(where: Self.queueFolders.contains) {
            throw SwiftwaterError(.invalidArgument, "the queue's name contains '/\(folder)', which queues use themselves; choose another")
        }
        return try checkedLength("a queue's name, with its scope's prefix,")
    }

    fileprivate func checkedJobID() throws -> Key { try checkedLength("a job's ID") }

    private func checkedLength(_ subject: String) throws -> Key {
        guard (1...Self.longestQueueName).contains(data.count) else {
            throw SwiftwaterError(.invalidArgument, "\(subject) must have 1 to \(Self.longestQueueName) bytes, not \(data.count)")
        }
        return self
    }
}

extension Int {
    func checkedCount(_ subject: String, most: Int = Int(Int32.max)) throws -> UInt32 {
        guard (1...most).contains(self) else { throw SwiftwaterError(.invalidArgument, "\(subject) must be 1 to \(most), not \(self)") }
        return UInt32(self)
    }
}

extension Duration {
    fileprivate func checkedMilliseconds(_ subject: String) throws -> UInt64 {
        guard self == clamped else { throw SwiftwaterError(.invalidArgument, "\(subject) must be 0 to 365 days, not \(self)") }
        return self == .zero ? 0 : asTimeToLive
    }
}
#endif
