import Base
import Consensus
import Node

/// The members that a cluster begins with, as one of them knows it: from `--initial-cluster`, or from its disk.
struct Founders: Equatable, Sendable {
    var members: [NamedAddress]

    init(_ members: [NamedAddress]) { self.members = members }
    init(_ founders: [Founder]) { members = founders.map(\.named) }

    /// The members of a first configuration.
    init(_ configuration: Configuration) {
        members = configuration.members.compactMap { member in
            HostPort(member.address).map { NamedAddress(name: member.name, address: $0) }
        }
    }

    /// As another member told them in its Hello.
    init(texts: [String]) { members = texts.compactMap { NamedAddress($0) } }

    var texts: [String] { members.map { "\($0.name)=\($0.address)" } }

    /// How the list of the member `there` differs from this one, in words; nil when both name the same members.
    func difference(from other: Founders, there: String) -> String? {
        let names = Set((members + other.members).map(\.name)).sorted()
        let differences = names.compactMap { name -> String? in
            let here = self[name]
            let theirs = other[name]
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
