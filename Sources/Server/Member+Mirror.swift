import GRPC
import Keyspace
import Replica
import Wire

// The Mirror service (proto/swiftwater/v1/mirror.proto).
extension Member {
    /// One revision of an etcd whose `--max-request-bytes` was raised may be large.
    private static let maxBatchBytes = 15 << 20
    /// Revisions, keys that are set, and leases in one request: some 50 ms of every member's time. Deletions do not count, because one
    /// revision of etcd's may hold any number of them.
    private static let maxBatchSteps = 30_000

    func registerMirrorService() {
        server.register(reading: Wire.Path.mirrorFollow, maxMessageBytes: Self.maxBatchBytes) {
            [unowned self] call, message throws(Wire.DecodeFailure) in
            let batch = try codec.decodeMirrorBatch(message)
            guard batch.stepCount <= Self.maxBatchSteps else {
                let advice = "at most \(Self.maxBatchSteps) revisions, set keys and leases are allowed together: send it in smaller parts"
                return call.fail(Failure(.invalidArgument, advice, notApplied: true))
            }
            ask(
                .mirror(batch), by: call,
                for: .then { [unowned self] answer in
                    switch answer.outcome {
                    case .success(let outcome): call.reply(codec.encodeFollowResponse(revision: outcome.revision))
                    case .failure(let failure): call.fail(failure)
                    }
                })
        }
    }
}
