import Base
import GRPC
import Keyspace
import Node
import Replica
import Wire

// The Mirror service (proto/swiftwater/v1/mirror.proto).
extension Member {
    /// One revision of an etcd whose `--max-request-bytes` was raised may be as large as a log segment.
    private static let maxBatchBytes = 16 << 20
    /// Changes and leases in one request. A bulk deletion counts as one.
    private static let maxBatchChanges = 55_000

    func registerMirrorService() {
        server.register(reading: Wire.Path.mirrorFollow, maxMessageBytes: Self.maxBatchBytes) {
            [unowned self] call, message throws(Wire.DecodeFailure) in
            follow(try codec.decodeMirrorBatch(message), for: call)
        }
    }

    private func follow(_ batch: MirrorBatch, for call: ServerCall) {
        let count = batch.changes.count + batch.leases.count + batch.held.count + batch.released.count + batch.deletions.count
        guard count <= Self.maxBatchChanges else {
            let remedy = node.replica.featureLevel < .quotas ? ". Larger deletions need `swiftwater upgrade finalize`" : ""
            let reason = "\(count) changes and leases in one request; at most \(Self.maxBatchChanges) are allowed\(remedy)"
            return call.fail(Failure(.invalidArgument, reason, notApplied: true))
        }
        var batch = batch
        if node.replica.featureLevel < .quotas {
            batch.leases = batch.leases.map { Lease(id: $0.id, ttlMs: min($0.ttlMs, Lease.timesToLive.upperBound)) }
        }
        let body = Request.Body.mirror(batch)
        let waiter = PendingCalls.Waiter.then { [self] answer in
            switch answer.applied() {
            case .success(let outcome): call.reply(codec.encodeFollowResponse(revision: outcome.revision))
            case .failure(let failure): call.fail(failure)
            }
        }
        follows.enter(call, of: client(of: call), work: { [self] _ in ask(body, by: call, for: .queued(follows, waiter)) })
    }
}
