import GRPC
import Keyspace
import Replica
import Wire

// The Mirror service (proto/swiftwater/v1/mirror.proto).
extension Member {
    /// One revision of an etcd whose `--max-request-bytes` was raised may be large.
    private static let maxBatchBytes = 15 << 20

    func registerMirrorService() {
        server.register(reading: Wire.Path.mirrorFollow, maxMessageBytes: Self.maxBatchBytes) {
            [unowned self] call, message throws(Wire.DecodeFailure) in
            let batch = try codec.decodeMirrorBatch(message)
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
