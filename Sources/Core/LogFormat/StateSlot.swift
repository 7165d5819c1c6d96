import Base

/// Term and vote. The file `state` holds two copies, which are written with one sync.
public struct StateSlot: Sendable, Equatable {
    /// Counts from 1.
    public var number: UInt64
    public var member: MemberID
    public var term: Term
    public var votedFor: MemberID?
    /// A secret of the directory, for `EntryRecord`. 0 until a member starts there.
    public var salt: UInt32
    /// An entry has given the member other voters. Its first configuration may name none.
    public var hasPeers = false
    /// The last entry that the member had acknowledged and then lost; 0 when it knows of no loss.
    public var lostIndex: Index = 0
    public var lostTerm: Term = 0
    /// False in format 1, where the other slot holds the state before or after this one.
    public private(set) var hasTwin = true

    static let envelope = Envelope(magic: "SWst", size: 64, version: 2)

    public init(number: UInt64, member: MemberID, term: Term, votedFor: MemberID?, salt: UInt32 = 0) {
        self.number = number
        self.member = member
        self.term = term
        self.votedFor = votedFor
        self.salt = salt
    }

    public func encode() -> Bytes {
        Bytes(capacity: Self.envelope.size) { bytes in
            bytes.initializeMemory(as: UInt8.self, repeating: 0)
            bytes.put(number, 8)
            bytes.put(member.rawValue, 16)
            bytes.put(term.rawValue, 24)
            bytes.put(votedFor?.rawValue ?? 0, 32)
            bytes.put(votedFor == nil ? 0 : 1 as UInt32, 40)
            bytes.put(salt, 44)
            // Three bytes are left for the loss's term, so it is counted back from `term`. A later one would only refuse more votes.
            let termsSinceLoss = lostIndex == 0 ? 0 : UInt32(min(term.rawValue - lostTerm.rawValue, 0xff_ffff))
            bytes.put(termsSinceLoss << 8 | (hasPeers ? 1 : 0), 48)
            bytes.put(lostIndex.rawValue, 52)
            Self.envelope.seal(bytes, member: member)
            return bytes.count
        }
    }

    public init(decoding bytes: Bytes) throws(RecordFault) {
        self = try bytes.withUnsafeBytes { (bytes) throws(RecordFault) in
            guard bytes.count >= 24 else { throw .unreadable("unexpected end of file") }
            let member = MemberID(bytes.number(16, UInt64.self))
            try Self.envelope.open(bytes, member: member)
            let hasVoted = bytes.number(40, UInt32.self)
            guard hasVoted <= 1, bytes.number(8, UInt64.self) > 0 else { throw .invalid("invalid state slot") }
            var slot = StateSlot(
                number: bytes.number(8), member: member, term: Term(bytes.number(24, UInt64.self)),
                votedFor: hasVoted == 1 ? MemberID(bytes.number(32, UInt64.self)) : nil, salt: bytes.number(44))
            slot.hasTwin = bytes.number(4, UInt16.self) > 1
            slot.hasPeers = bytes[48] != 0
            slot.lostIndex = Index(bytes.number(52, UInt64.self))
            let termsSinceLoss = min(UInt64(bytes.number(48, UInt32.self) >> 8), slot.term.rawValue)
            if slot.lostIndex > 0 { slot.lostTerm = Term(slot.term.rawValue - termsSinceLoss) }
            return slot
        }
    }
}
