#if NIO
import SwiftwaterProtobuf

/// A queue's options, and the calls that do not depend on the type of its payloads.
struct QueueCalls {
    /// The most claims of a lease, and the most jobs in a Take or a Finish (queue.proto).
    static let mostClaims = 1024

    let transport: Transport
    let timeout: Duration
    /// With the scope's prefix.
    let name: Key
    let attempts: UInt32
    let limit: UInt32
    let backoffMs: UInt64
    let keepMs: UInt64

    func counts() async throws -> JobCounts {
        JobCounts(try await transport.call(RPC.showQueue, .with { $0.queue = name.data }, transport.retry(within: timeout)).counts)
    }

    /// Completes the request with the queue's options. `sent` is when the successful attempt began.
    func take(_ request: ProtoTakeJobsRequest, wait: Duration) async throws -> (sent: Instant, jobs: [ProtoJob]) {
        var request = request
        request.queue = name.data
        request.attempts = attempts
        request.limit = limit
        request.waitMs = wait == .zero ? 0 : wait.asTimeToLive
        let retry = Retry(timeout: wait + timeout, patience: wait + transport.options.attemptTimeout)
        return try await transport.retrying(retry, CallSpan()) { ($0.start, try await $0.longPoll(RPC.takeJobs, request).jobs) }
    }

    func finishRequest(_ results: [ProtoJobResult]) -> ProtoFinishJobsRequest {
        .with {
            $0.queue = name.data
            $0.jobs = results
            $0.attempts = attempts
            $0.backoffMs = backoffMs
            $0.keepMs = keepMs
        }
    }

    func warn(_ message: String, _ fields: [String: String]) {
        transport.telemetry.warn(message, fields.merging(["queue": "\(name)"]) { $1 })
    }
}

/// A queue's step in a transaction. It names its queue in full, so it can join the transaction of any scope.
struct QueueStep: Sendable, Hashable {
    private let operation: ProtoOperation
    private let client: ObjectIdentifier

    init(_ request: ProtoOperation.OneOf_Request, of queue: QueueCalls) {
        operation = .with { $0.request = request }
        client = ObjectIdentifier(queue.transport)
    }

    /// Another client may belong to another cluster, where no worker would see the job.
    func proto(for transport: Transport) throws -> ProtoOperation {
        guard client == ObjectIdentifier(transport) else {
            throw SwiftwaterError(.invalidArgument, "the queue and the transaction belong to different clients; use one client for both")
        }
        return operation
    }
}
#endif
