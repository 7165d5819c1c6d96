import Base
import Consensus
import GRPC
import Keyspace
import Node
import Replica
import TLS
import Wire

/// Decides who the caller is when a connection looks like a member's.
///
/// Installers give clients both key usages and the peers' authority. So a certificate that names a user is that user, unless the
/// configuration has a member of that name. With users on, an unknown name cannot join where a client's certificate would pass:
/// it may be a deleted user's.
struct MemberCalls {
    let store: Store

    private static let callerField = "swiftwater-caller-bin"
    private static let receiverField = "swiftwater-receiver"
    private static let addServer = MethodPath(Wire.Path.clusterAddServer)

    /// Names the client for whom a member calls its leader, and that leader.
    static func metadata(forwarding caller: Caller, to leader: MemberID?) -> Metadata {
        var metadata = Metadata()
        if let leader { metadata.add(receiverField, "\(leader)") }
        metadata.add(binary: callerField, caller.withUnsafeBytes { Bytes(copying: $0) })
        return metadata
    }

    /// A change travels one hop at most.
    static func isForwarded(_ call: Call) -> Bool { (call.exchange as? ServerCall)?.metadata.bytes(callerField) != nil }

    /// A forwarded change has its own connection, which a stale name may lead to another member, even one of another cluster.
    static func isMeant(_ call: Call, for member: MemberID) -> Bool {
        (call.exchange as? ServerCall)?.metadata[receiverField].map { $0 == "\(member)" } ?? true
    }

    private func isConfigured(_ call: ServerCall) -> Bool { call.certificate.flatMap { store.cluster.configuration[name: $0.name] } != nil }
    private func namesUser(_ call: ServerCall) -> Bool { store.engine.node.replica.auth[call.certifiedCaller] != nil }

    /// For Raft's methods on a shared port.
    func refusal(ofPeer call: ServerCall) -> Status? {
        guard !isConfigured(call), namesUser(call) else { return nil }
        return Status(.permissionDenied, "this certificate names a user, so it cannot act as a member: give the member another name")
    }

    /// Otherwise an administrator could turn its own certificate into a member's.
    func refusal(ofNewMember name: String) -> Status? {
        guard store.options.credentials?.current.policy.identifiesMembers == true, store.cluster.configuration[name: name] == nil,
            store.engine.node.replica.auth[user: Bytes(utf8: name)] != nil
        else { return nil }
        return Status(.permissionDenied, "'\(name)' is a user, so its certificate cannot act as a member: give the member another name")
    }

    /// On a peer listener a certificate names no member, so the name in the request decides.
    func needsAdministrator(_ call: Call, toAdd name: String) -> Bool {
        let isFromPeer = call.caller == .member && (call.exchange as? ServerCall)?.role == .peer && !Self.isForwarded(call)
        return isFromPeer && store.engine.node.needsAdministrator(toAdmit: name)
    }

    /// Such a call must be identified by the present users, not by those of a log that is still being applied.
    func mayBeJoining(_ call: ServerCall) -> Bool {
        call.isMember && call.method == Self.addServer && !isConfigured(call) && (call.role != .peer || !store.gate.catchUp.isSettled)
    }

    /// Sets `call.caller`. Returns false if the call has no business on a peer listener.
    func identify(_ call: ServerCall) -> Bool {
        guard call.role == .peer else {
            let mayAddItself = call.method == Self.addServer && !store.engine.node.replica.isAuthOn && !namesUser(call)
            if call.isMember, isConfigured(call) || mayAddItself { call.caller = .member }
            return true
        }
        if let forwarded = call.metadata.bytes(Self.callerField) {
            // Trusted like the caller of a forwarded write.
            call.caller = forwarded.withUnsafeBytes { Caller(decoding: $0) }
            return true
        }
        if call.isMember {
            if !namesUser(call) { call.caller = .member }
        } else if store.options.credentials?.current.policy.clientCertificates ?? .notRequested != .notRequested {
            call.caller = Caller.anonymous.asStranger
        }
        return call.method == Self.addServer
    }
}
