public import Base
public import Consensus
import LogFormat

/// The members that a cluster begins with, as one of them knows it: from `--initial-cluster`, or from its disk.
public struct Founders: Equatable, Sendable {
    public var members: [NamedAddress]

    public init(_ members: [NamedAddress]) { self.members = members }

    /// The members of a first configuration.
    public init(_ configuration: Configuration) {
        members = configuration.members.compactMap { member in
            HostPort(member.address).map { NamedAddress(name: member.name, address: $0) }
        }
    }

    /// As another member told them in its Hello.
    init(texts: [String]) { members = texts.compactMap { NamedAddress($0) } }

    var texts: [String] { members.map { "\($0.name)=\($0.address)" } }

    /// How the list of the member `there` differs from this one, in words; nil when both name the same members.
    public func difference(from other: Founders, there: String) -> String? {
        let names = Set((members + other.members).map(\.name)).sorted()
        let differences = names.compactMap { name -> String? in
            let (here, theirs) = (self[name], other[name])
            switch (here, theirs) {
            case (let here?, let theirs?) where here == theirs: return nil
            case (let here?, let theirs?): return "\(name) is at \(here) here and at \(theirs) for \(there)"
            case (_?, nil): return "\(there) does not know \(name)"
            default: return "only \(there) knows \(name)"
            }
        }
        return differences.isEmpty ? nil : differences.joined(separator: "; ")
    }

    private subscript(name: String) -> HostPort? { members.first { $0.name == name }?.address }
}

/// A member as the operator lists it at another member's first start.
public struct Founder: Equatable, Sendable, PeerLocation {
    public var name: String
    public var hostPort: HostPort
    public var peerURLs: [String]

    public init(_ member: NamedAddress, peerURLs: [String] = []) {
        (name, hostPort, self.peerURLs) = (member.name, member.address, peerURLs)
    }

    public var address: String { hostPort.description }
    public var named: NamedAddress { NamedAddress(name: name, address: hostPort) }

    /// The id that etcd gives a founder, and that `etcdutl snapshot restore` gives it again.
    func listedID(token: String?) -> MemberID { MemberID(Bytes(utf8: endpoints.sorted().joined() + (token ?? "")).sha1Prefix) }

    /// A new cluster of the founders that are present, with reservations for the others.
    static func cluster(
        of founders: [Founder], present: [Hello], token: String?, for identity: Identity
    ) -> Result<Bootstrap.Found, Bootstrap.Refusal> {
        var members: [Configuration.Member] = []
        var reservations: [Configuration.Reservation] = []
        for founder in founders {
            let id = founder.listedID(token: token)
            if var member = present.first(where: { $0.name == founder.name })?.sender {
                (member.claimed, member.address, member.peerURLs) = (id, founder.address, founder.peerURLs)
                members.append(member)
            } else {
                reservations.append(.init(id: id, name: founder.name, address: founder.address, peerURLs: founder.peerURLs))
            }
        }
        guard Configuration.duplicate(among: members) == nil else { return .failure(.usage("two founders have the same id")) }
        let first = Configuration(members: members, reservations: reservations)
        guard first.encode().count <= Configuration.maxBytes else {
            return .failure(.usage("the founders' URLs exceed the limit of \(Configuration.maxBytes >> 10) KiB"))
        }
        return .success(Bootstrap.Found(identity, joining: first.clusterID, PlacedConfiguration(index: 0, configuration: first)))
    }
}
