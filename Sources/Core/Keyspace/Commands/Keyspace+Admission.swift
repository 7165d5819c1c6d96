import Base

extension Keyspace {
    /// Why this program, which can follow up to `level`, could not apply an entry that another member wants in its log; nil when it
    /// could. An entry that is committed can be neither skipped nor guessed at, so the time to refuse it is before it is appended.
    /// (A configuration is for Raft to read.) O(bytes of the entry), and little for one `set` of data.
    public static func objection(to entry: Entry, at level: FeatureLevel = .newest) -> EntryObjection? {
        let unknown = EntryObjection.unknown(kind: entry.kind.rawValue, version: entry.version)
        guard let needed = entry.neededLevel, needed <= level else { return unknown }
        guard entry.timeMs <= latestMs else { return .unreadable("its time is \(entry.timeMs)") }
        do throws(Command.Failure) {
            switch entry.kind {
            case .command where entry.isDelta: if DeltaCommand(entry) == nil { throw .malformedDelta }
            case .command:
                let isPlain = entry.data.withUnsafeBytes { PlainSet($0, version: entry.version) != nil }
                if !isPlain { _ = try Command(decoding: entry.data, version: entry.version) }
            case .lease: _ = try LeaseChange(decoding: entry.data, version: entry.version)
            case .mirror: _ = try MirrorBatch(decoding: entry.data, version: entry.version)
            case .auth: _ = try AuthChange(decoding: entry.data, version: entry.version)
            case .openSession: _ = try SessionLimits(decoding: entry.data, version: entry.version)
            case .compaction: _ = try Compaction.decode(entry.data)
            case .historyLimits: _ = try HistoryChange(decoding: entry.data)
            case .leaseCheckpoint: _ = try LeaseCheckpoint(decoding: entry.data)
            case .prefixQuota: _ = try PrefixQuota(decoding: entry.data, version: entry.version)
            case .settings: _ = try StoreSettings(decoding: entry.data)
            case .featureLevel: return try FeatureLevel(decoding: entry.data) <= level ? nil : unknown
            default: break
            }
        } catch {
            return .unreadable("\(error)")
        }
        return nil
    }

    /// The log's time never falls, so an entry from the end of time would leave none for the others: the year 9999 will do.
    private static let latestMs: UInt64 = 253_402_300_799_999
}

extension FeatureLevel {
    /// The data of an entry that raises it: a varint.
    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: 10, headroom: headroom)
        writer.writeVarint(rawValue)
        return writer.finish()
    }

    /// Any bytes at all are safe to pass.
    public init(decoding bytes: Bytes) throws(Command.Failure) {
        var fields = FieldReader(bytes)
        self.init(rawValue: try fields.number())
        guard fields.remaining == 0 else { throw .tooLong(at: fields.offset) }
    }
}
