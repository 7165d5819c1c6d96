public import Base
public import Consensus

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
}
