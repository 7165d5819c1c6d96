public import Base
import CProto
import CProtobufC
public import Consensus

// etcd's Cluster service: its members have URLs, ours one address for all.
extension Wire.Codec {
    /// Whether the answer must be up to date.
    public func decodeEtcdMemberList(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bool {
        try unpack(etcdserverpb__member_list_request__unpack, "MemberListRequest", span) { $0.linearizable != 0 }
    }

    /// The addresses are nil where a URL is not `http://HOST:PORT`.
    public func decodeEtcdMemberAdd(_ span: RawSpan) throws(Wire.DecodeFailure) -> (addresses: [HostPort]?, isLearner: Bool) {
        try unpack(etcdserverpb__member_add_request__unpack, "MemberAddRequest", span) { request throws(Wire.DecodeFailure) in
            (try Self.addresses(request.peerurls, request.n_peerurls), request.islearner != 0)
        }
    }

    public func decodeEtcdMemberUpdate(_ span: RawSpan) throws(Wire.DecodeFailure) -> (id: MemberID, addresses: [HostPort]?) {
        try unpack(etcdserverpb__member_update_request__unpack, "MemberUpdateRequest", span) { request throws(Wire.DecodeFailure) in
            (MemberID(request.id), try Self.addresses(request.peerurls, request.n_peerurls))
        }
    }

    /// Of MemberRemove and MemberPromote.
    public func decodeEtcdMemberID(_ span: RawSpan) throws(Wire.DecodeFailure) -> MemberID {
        try unpack(etcdserverpb__member_remove_request__unpack, "MemberRemoveRequest", span) { MemberID($0.id) }
    }

    private static let mostPeerURLs = 32

    private static func addresses(
        _ urls: UnsafePointer<ProtobufCBinaryData>?, _ count: Int
    ) throws(Wire.DecodeFailure) -> [HostPort]? {
        // Only the first is used. 8 KB of gzip hold 300,000.
        guard count <= mostPeerURLs else { return nil }
        var addresses: [HostPort] = []
        for place in 0..<count {
            let url = try urls![place].text("peerURLs")
            guard let scheme = ["http://", "https://"].first(where: url.hasPrefix),
                let address = HostPort(String(url.dropFirst(scheme.count)))
            else { return nil }
            addresses.append(address)
        }
        return addresses.isEmpty ? nil : addresses
    }

    /// What all calls but MemberAdd answer.
    public func encodeEtcdMembers(_ members: [Configuration.Member], scheme: String, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__member_list_response__init)
        message.pointee.header = build(header)
        (message.pointee.n_members, message.pointee.members) = build(members.map { build(etcd: $0, scheme) })
        return pack(message)
    }

    public func encodeEtcdMember(
        added member: Configuration.Member, to members: [Configuration.Member], scheme: String, _ header: Wire.Etcd.Header
    ) -> Bytes {
        let message = arena.make(etcdserverpb__member_add_response__init)
        message.pointee.header = build(header)
        message.pointee.member = build(etcd: member, scheme)
        (message.pointee.n_members, message.pointee.members) = build(members.map { build(etcd: $0, scheme) })
        return pack(message)
    }

    private func build(etcd member: Configuration.Member, _ scheme: String) -> UnsafeMutablePointer<Etcdserverpb__Member>? {
        let message = arena.make(etcdserverpb__member__init)
        message.pointee.id = member.id.rawValue
        message.pointee.name = arena.copy(member.name)
        let urls = build([arena.copy(scheme + member.address)])
        (message.pointee.n_peerurls, message.pointee.peerurls) = urls
        (message.pointee.n_clienturls, message.pointee.clienturls) = urls
        message.pointee.islearner = member.isVoter ? 0 : 1
        return message
    }
}
