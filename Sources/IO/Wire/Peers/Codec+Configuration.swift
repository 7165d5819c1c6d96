import Base
import CProto
import CProtobufC
import Consensus

extension Wire.Codec {
    /// A configuration in the arena.
    func build(_ logged: PlacedConfiguration) -> UnsafeMutablePointer<Swiftwater__V1__Configuration> {
        let message = arena.make(swiftwater__v1__configuration__init)
        (message.pointee.n_members, message.pointee.members) = build(logged.configuration.members.map(build))
        (message.pointee.n_reservations, message.pointee.reservations) = build(logged.configuration.reservations.map(build(reservation:)))
        message.pointee.index = logged.index.rawValue
        return message
    }

    func build(_ member: Configuration.Member) -> UnsafeMutablePointer<Swiftwater__V1__Member>? {
        let message = arena.make(swiftwater__v1__member__init)
        message.pointee.id = member.id.rawValue
        message.pointee.name = arena.copy(member.name)
        message.pointee.address = arena.copy(member.address)
        message.pointee.voter = member.isVoter ? 1 : 0
        message.pointee.standing = Swiftwater__V1__Standing(member.standing)
        message.pointee.priority = UInt32(member.priority)
        (message.pointee.n_peer_urls, message.pointee.peer_urls) = build(urls: member.peerURLs)
        (message.pointee.n_client_urls, message.pointee.client_urls) = build(urls: member.clientURLs)
        message.pointee.claimed_id = member.claimed?.rawValue ?? 0
        return message
    }

    func build(reservation: Configuration.Reservation) -> UnsafeMutablePointer<Swiftwater__V1__Reservation>? {
        let message = arena.make(swiftwater__v1__reservation__init)
        message.pointee.id = reservation.id.rawValue
        message.pointee.name = arena.copy(reservation.name)
        message.pointee.address = arena.copy(reservation.address)
        (message.pointee.n_peer_urls, message.pointee.peer_urls) = build(urls: reservation.peerURLs)
        message.pointee.learner = reservation.isLearner ? 1 : 0
        return message
    }

    func build(urls: [String]) -> (Int, UnsafeMutablePointer<ProtobufCBinaryData>) { build(urls.map { arena.copy($0) }) }

    /// A repeated field in the arena, and how many elements it has: numbers, bytes, or messages that are there already.
    func build<Element: BitwiseCopyable>(_ elements: [Element]) -> (Int, UnsafeMutablePointer<Element>) {
        let field = arena.allocate(Element.self, count: elements.count)
        for (number, element) in elements.enumerated() { field[number] = element }
        return (elements.count, field)
    }
}

extension Wire {
    /// The most members that a configuration may have.
    public static let maxMembers = 1_000

    static func urls(_ field: UnsafePointer<ProtobufCBinaryData>?, _ count: Int) throws(DecodeFailure) -> [String] {
        guard count <= Configuration.maxURLs else { throw .inconsistent("\(count) URLs: at most \(Configuration.maxURLs) are allowed") }
        var urls: [String] = []
        for url in UnsafeBufferPointer(start: field, count: count) { urls.append(try url.text("URL")) }
        guard urls.allSatisfy(Configuration.isURL) else { throw .malformed("URL") }
        return urls
    }

    static func reservations(
        _ field: UnsafePointer<UnsafeMutablePointer<Swiftwater__V1__Reservation>?>?, _ count: Int
    ) throws(DecodeFailure) -> [Configuration.Reservation] {
        guard count <= maxMembers else { throw .inconsistent("\(count) reservations: at most \(maxMembers) are allowed") }
        var list: [Configuration.Reservation] = []
        for message in UnsafeBufferPointer(start: field, count: count).compactMap({ $0?.pointee }) {
            list.append(
                Configuration.Reservation(
                    id: MemberID(message.id), name: try message.name.text("name"), address: try message.address.text("address"),
                    peerURLs: try urls(message.peer_urls, message.n_peer_urls), isLearner: message.learner != 0))
        }
        return list
    }
}

extension Swiftwater__V1__Configuration {
    var logged: PlacedConfiguration {
        get throws(Wire.DecodeFailure) {
            guard n_members <= Wire.maxMembers else {
                throw .inconsistent("a configuration of \(n_members) members: at most \(Wire.maxMembers) are allowed")
            }
            var list: [Configuration.Member] = []
            for number in 0..<n_members { list.append(try members[number]!.pointee.member) }
            if let member = Configuration.duplicate(among: list) {
                throw .inconsistent("member \(member.name) (\(member.id)) occurs twice in the configuration")
            }
            let reserved = try Wire.reservations(reservations, n_reservations)
            return PlacedConfiguration(index: Index(index), configuration: Configuration(members: list, reservations: reserved))
        }
    }
}

extension Swiftwater__V1__Member {
    var member: Configuration.Member {
        get throws(Wire.DecodeFailure) {
            guard let priority = UInt8(exactly: priority) else { throw .inconsistent("a priority of \(priority)") }
            var member = Configuration.Member(
                id: MemberID(id), name: try name.text("name"), address: try address.text("address"),
                standing: known(standing, voter: voter != 0), priority: priority)
            member.peerURLs = try Wire.urls(peer_urls, n_peer_urls)
            member.clientURLs = try Wire.urls(client_urls, n_client_urls)
            member.claimed = claimed_id == 0 ? nil : MemberID(claimed_id)
            return member
        }
    }

    /// One that we do not know, from a newer member, is taken for what `voter` says.
    private func known(_ standing: Swiftwater__V1__Standing, voter: Bool) -> Configuration.Standing {
        switch standing {
        case SWIFTWATER__V1__STANDING__STANDING_LEARNER: .learner
        case SWIFTWATER__V1__STANDING__STANDING_VOTER: .voter
        case SWIFTWATER__V1__STANDING__STANDING_JOINING: .joining
        default: voter ? .voter : .learner
        }
    }
}

extension Swiftwater__V1__Standing {
    fileprivate init(_ standing: Configuration.Standing) {
        self =
            switch standing {
            case .learner: SWIFTWATER__V1__STANDING__STANDING_LEARNER
            case .voter: SWIFTWATER__V1__STANDING__STANDING_VOTER
            case .joining: SWIFTWATER__V1__STANDING__STANDING_JOINING
            }
    }
}
