public import Base
public import Consensus

/// A member as the operator lists it at another member's first start.
public struct Founder: Equatable, Sendable, PeerLocation {
    public var name: String
    public var hostPort: HostPort
    public var peerURLs: [String]

    public init(_ member: NamedAddress, peerURLs: [String] = []) {
        name = member.name
        hostPort = member.address
        self.peerURLs = peerURLs
    }

    public var address: String { hostPort.description }
    public var named: NamedAddress { NamedAddress(name: name, address: hostPort) }

    /// The id that etcd gives a founder, and that `etcdutl snapshot restore` gives it again.
    public func listedID(token: String?) -> MemberID { MemberID(Bytes(utf8: endpoints.sorted().joined() + (token ?? "")).sha1Prefix) }
}
