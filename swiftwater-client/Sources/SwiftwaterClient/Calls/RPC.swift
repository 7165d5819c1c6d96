#if NIO
import GRPCCore
import SwiftProtobuf
import SwiftwaterProtobuf

/// The methods that the client calls. They are values instead of generated stubs, so that one retry loop serves them all.
enum RPC {
    struct Method<Request: Message, Response: Message> {
        let descriptor: MethodDescriptor

        fileprivate init(_ service: String, _ method: String) {
            descriptor = MethodDescriptor(fullyQualifiedService: "swiftwater.v1.\(service)", method: method)
        }
    }

    static let get = Method<ProtoGetRequest, ProtoGetResponse>("KV", "Get")
    static let set = Method<ProtoSetRequest, ProtoSetResponse>("KV", "Set")
    static let strlen = Method<ProtoStrlenRequest, ProtoStrlenResponse>("KV", "Strlen")
    static let delete = Method<ProtoDeleteRequest, ProtoDeleteResponse>("KV", "Delete")
    static let append = Method<ProtoAppendRequest, ProtoAppendResponse>("KV", "Append")
    static let increment = Method<ProtoIncrementRequest, ProtoIncrementResponse>("KV", "Increment")
    static let range = Method<ProtoRangeRequest, ProtoRangeResponse>("KV", "Range")
    static let transact = Method<ProtoTransactRequest, ProtoTransactResponse>("KV", "Transact")
    static let watch = Method<ProtoWatchRequest, ProtoWatchResponse>("KV", "Watch")
    static let grant = Method<ProtoLeaseGrantRequest, ProtoLeaseGrantResponse>("Lease", "Grant")
    static let keepAlive = Method<ProtoLeaseKeepAliveRequest, ProtoLeaseKeepAliveResponse>("Lease", "KeepAlive")
    static let revoke = Method<ProtoLeaseRevokeRequest, ProtoLeaseRevokeResponse>("Lease", "Revoke")
    static let timeToLive = Method<ProtoLeaseTimeToLiveRequest, ProtoLeaseTimeToLiveResponse>("Lease", "TimeToLive")
    static let lock = Method<ProtoLockRequest, ProtoLockResponse>("Lease", "Lock")
    static let openSession = Method<ProtoOpenSessionRequest, ProtoOpenSessionResponse>("Cluster", "OpenSession")
    static let signIn = Method<ProtoSignInRequest, ProtoSignInResponse>("Auth", "SignIn")
}

/// A request that a session applies once.
protocol WriteRequest: Message {
    var requestID: ProtoRequestId { get set }
}

extension ProtoSetRequest: WriteRequest {}
extension ProtoDeleteRequest: WriteRequest {}
extension ProtoAppendRequest: WriteRequest {}
extension ProtoIncrementRequest: WriteRequest {}
extension ProtoTransactRequest: WriteRequest {}
#endif
