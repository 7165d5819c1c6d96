import Base

extension Configuration {
    /// The place of a member that was added before it started. Raft does not see it: it neither votes nor counts towards a quorum.
    ///
    /// One disk claims it, once, and keeps its own random id. A wiped disk has another id, and finds nothing left to claim.
    public struct Reservation: Sendable, Equatable, PeerLocation {
        public var id: MemberID
        /// A founder's name; empty for a member that was added later.
        public var name: String
        public var address: String
        public var peerURLs: [String]
        public var isLearner: Bool

        public init(id: MemberID, name: String = "", address: String? = nil, peerURLs: [String], isLearner: Bool = false) {
            (self.id, self.name, self.peerURLs, self.isLearner) = (id, name, peerURLs, isLearner)
            self.address = address ?? peerURLs.first?.endpointAddress ?? ""
        }

        /// What an operator calls it.
        public var label: String { name.isEmpty ? "\(id)" : name }
    }

    public subscript(listed id: MemberID) -> Member? { members.first { $0.listedID == id } }
    public subscript(reserved id: MemberID) -> Reservation? { reservations.first { $0.id == id } }
    func reservation(at location: some PeerLocation) -> Reservation? { reservations.first { $0.sharesAddress(with: location) } }

    /// The places that a newcomer at `location` may have been added under. The leader's call to each address decides.
    public func reservations(for location: some PeerLocation) -> [Reservation] {
        if let exact = reservation(at: location) { return [exact] }
        let own = location.hostPorts
        return reservations.filter { $0.name.isEmpty && $0.hostPorts.contains { own.contains(where: $0.mayResolve(like:)) } }
    }

    /// The level that members need to read all of this configuration.
    public var neededLevel: FeatureLevel {
        let isPlain = reservations.isEmpty && members.allSatisfy { $0.claimed == nil && $0.peerURLs.isEmpty && $0.clientURLs.isEmpty }
        return isPlain ? .first : .reservations
    }

    public func reserving(_ reservation: Reservation, maxLearners: Int) throws(ChangeFailure) -> Configuration {
        if self[reserved: reservation.id] == reservation { return self }
        if let other = self[listed: reservation.id] ?? self[reservation.id] { throw .idTaken(other) }
        guard self[reserved: reservation.id] == nil, isFree(reservation) else { throw .peerURLTaken }
        let learners = members.count { $0.standing == .learner } + reservations.count(where: \.isLearner)
        guard !reservation.isLearner || learners < maxLearners else { throw .tooManyLearners }
        guard members.count + reservations.count < Self.maxMembers else { throw .tooMany }
        return try Configuration(members: members, removed: removed, reservations: reservations + [reservation]).bounded()
    }

    /// Gives a reservation to the disk whose id `claimant` has. A voter first catches up (dissertation 4.2.1).
    public func claiming(_ id: MemberID, by claimant: Member) throws(ChangeFailure) -> Configuration {
        guard let reservation = self[reserved: id] else { throw .unknownID }
        if let other = self[claimant.id] { throw .idTaken(other) }
        if let other = self[name: claimant.name] { throw .nameTaken(other) }
        guard !removed.contains(claimant.id) else { throw .removed(claimant.id) }
        var member = claimant
        (member.claimed, member.address, member.peerURLs) = (id, reservation.address, reservation.peerURLs)
        member.standing = reservation.isLearner ? .learner : .joining
        return try Configuration(members: members + [member], removed: removed, reservations: reservations.filter { $0.id != id }).bounded()
    }

    public func moving(listed id: MemberID, to peerURLs: [String]) throws(ChangeFailure) -> Configuration {
        let target = Reservation(id: id, peerURLs: peerURLs)
        var next = self
        if let member = self[listed: id] {
            next = changing(member.id) { ($0.address, $0.peerURLs) = (target.address, peerURLs) }
        } else if let place = reservations.firstIndex(where: { $0.id == id }) {
            next.reservations[place].address = target.address
            next.reservations[place].peerURLs = peerURLs
        } else {
            throw .unknownID
        }
        guard isFree(target) else { throw .peerURLTaken }
        return try next.bounded()
    }

    /// The caller checks that the learner has caught up.
    public func promoting(listed id: MemberID) throws(ChangeFailure) -> Configuration {
        if let reservation = self[reserved: id] { throw reservation.isLearner ? .learnerBehind : .notLearner }
        guard let member = self[listed: id] else { throw .unknownID }
        guard member.isListedAsLearner else { throw .notLearner }
        return changing(member.id) { $0.standing = .voter }
    }

    public func removing(listed id: MemberID) throws(ChangeFailure) -> Configuration {
        if let member = self[listed: id] {
            guard voters != [member.id] else { throw .tooFewStarted }
            return try removing(name: member.name)
        }
        guard self[reserved: id] != nil else { throw .unknownID }
        return Configuration(members: members, removed: removed, reservations: reservations.filter { $0.id != id })
    }

    /// With the name and URLs that a member announces. Peer URLs that are known already change only on request.
    public func publishing(_ announced: Member) -> Configuration {
        let next = changing(announced.id) { member in
            member.clientURLs = announced.clientURLs
            if member.peerURLs.isEmpty, announced.endpoint.endpointAddress == member.address { member.peerURLs = announced.peerURLs }
            if Self.isName(announced.name), self[name: announced.name] == nil { member.name = announced.name }
        }
        return (try? next.bounded()) ?? self
    }

    /// With `id` as the only member, and a voter. The others count as removed.
    public func reduced(to id: MemberID) -> Configuration {
        Configuration(members: members.filter { $0.id == id }, removed: removed + members.map(\.id)).changing(id) { $0.standing = .voter }
    }

    private func isFree(_ place: Reservation) -> Bool {
        !members.contains { $0.listedID != place.id && $0.sharesAddress(with: place) }
            && !reservations.contains { $0.id != place.id && $0.sharesAddress(with: place) }
    }

    private func bounded() throws(ChangeFailure) -> Configuration {
        guard encode().count <= Self.maxBytes else { throw .tooLarge }
        return self
    }
}

extension Configuration.Member {
    /// Its id in etcd's API, which does not change when a reservation is claimed.
    public var listedID: MemberID { claimed ?? id }

    /// A member that was added as a voter is listed as one while it catches up.
    public var isListedAsLearner: Bool { standing == .learner || standing == .joining && claimed == nil }

    /// HOST:PORT for clients.
    public var clientAddress: String { Self.clientAddress(among: clientURLs) ?? address }

    public static func clientAddress(among urls: [String]) -> String? { urls.first { $0.hasPrefix("http") }?.endpointAddress }
}

// The part of the encoding that `FeatureLevel.reservations` adds.
extension Configuration {
    /// For each member the claimed id or 0, its peer URLs and its client URLs. Then a count, and for each reservation its id, 1 for a
    /// learner, name, address and peer URLs.
    func writeReservations(to writer: inout ByteWriter) {
        for member in members {
            writer.write(member.claimed?.rawValue ?? 0)
            writer.write(texts: member.peerURLs)
            writer.write(texts: member.clientURLs)
        }
        writer.writeVarint(UInt64(reservations.count))
        for reservation in reservations {
            writer.write(reservation.id.rawValue)
            writer.write(UInt8(reservation.isLearner ? 1 : 0))
            writer.write(text: reservation.name)
            writer.write(text: reservation.address)
            writer.write(texts: reservation.peerURLs)
        }
    }

    static func readReservations(from reader: inout ByteReader, completing members: inout [Member]) throws(ByteReader.Failure)
        -> [Reservation]
    {
        for place in members.indices {
            let claimed = MemberID(try reader.read(UInt64.self))
            members[place].claimed = claimed == 0 ? nil : claimed
            members[place].peerURLs = try reader.readTexts()
            members[place].clientURLs = try reader.readTexts()
        }
        let count = try reader.readVarint()
        guard count <= maxMembers else { throw .badWireType(at: reader.offset) }
        var reservations: [Reservation] = []
        for _ in 0..<count {
            let (id, isLearner) = (MemberID(try reader.read(UInt64.self)), try reader.read(UInt8.self) != 0)
            let (name, address) = (try reader.readText(), try reader.readText())
            reservations.append(Reservation(id: id, name: name, address: address, peerURLs: try reader.readTexts(), isLearner: isLearner))
        }
        return reservations
    }
}

extension ByteWriter {
    mutating func write(text: String) {
        writeVarint(UInt64(text.utf8.count))
        write(utf8: text)
    }

    fileprivate mutating func write(texts: [String]) {
        writeVarint(UInt64(texts.count))
        for text in texts { write(text: text) }
    }
}

extension ByteReader {
    fileprivate mutating func readText() throws(Failure) -> String {
        guard let text = try readLengthDelimited().utf8String else { throw .badWireType(at: offset) }
        return text
    }

    fileprivate mutating func readTexts() throws(Failure) -> [String] {
        let count = try readVarint()
        guard count <= Configuration.maxURLs else { throw .badWireType(at: offset) }
        var texts: [String] = []
        for _ in 0..<count { texts.append(try readText()) }
        return texts
    }
}
