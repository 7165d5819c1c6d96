import Base

/// A `CompareAndPut` whose value is logged as a `Delta` against the value that it replaces, its base:
///
///     entry data = version outline delta
///
/// The outline is the command with an empty value, in that version's encoding. It has a length in front.
public struct DeltaCommand {
    /// Its `Entry.version`, which needs `FeatureLevel.deltas`.
    public static let version: UInt64 = 9
    /// Smaller values are always logged whole.
    public static let leastValueSize = 256

    public let outline: CompareAndPut
    public let valueSize: Int
    private let delta: Bytes

    /// Nil for an entry of any other kind or version, and for a malformed one.
    public init?(_ entry: Entry) {
        guard entry.isDelta else { return nil }
        self.init(decoding: entry.data)
    }

    private init?(decoding data: Bytes) {
        var fields = FieldReader(data)
        guard let version = try? fields.number(), let command = try? fields.counted() else { return nil }
        guard let outline = CompareAndPut(command, version: version), outline.revision > 0 else { return nil }
        self.outline = outline
        delta = data[fields.offset..<data.count]
        guard let size = try? fields.number(), size <= Value.sizeCeiling else { return nil }
        valueSize = Int(size)
    }

    /// False for random and encrypted values. It reads only a few words.
    public static func mayShorten(_ value: Bytes, against base: Bytes) -> Bool {
        value.withUnsafeBytes { value in base.withUnsafeBytes { Delta.mayBeRelated(value, $0) } }
    }

    /// The data of an entry, with `Entry.headroom`. Nil unless the delta saves half of the value.
    public static func encode(_ put: CompareAndPut, against base: Bytes) -> Bytes? {
        let delta = put.value.withUnsafeBytes { value in
            base.withUnsafeBytes { Delta.encode(value, against: $0, after: UnsafeRawBufferPointer(start: nil, count: 0)) }
        }
        guard let delta else { return nil }
        let outline = put.command(putting: Bytes())
        var writer = ByteWriter(capacity: 20 + outline.count + delta.count, headroom: Entry.headroom)
        writer.writeVarint(put.version)
        writer.writeCounted(outline)
        writer.write(delta)
        let data = writer.finish()
        // A committed delta that nobody can expand would stop every member.
        return Self(decoding: data)?.command(against: base) == put.command ? data : nil
    }

    /// The original command. Nil if the delta was made for another base.
    public func command(against base: Bytes) -> Bytes? { Delta.decode(delta, against: base).map(outline.command(putting:)) }
}

extension Entry {
    public var isDelta: Bool { version == DeltaCommand.version && kind == .command }

    /// The same entry with another command.
    public func carrying(_ command: Bytes, version: UInt64) -> Entry {
        Entry(
            term: term, index: index, kind: kind, timeMs: timeMs, sessionID: sessionID, sequence: sequence, version: version,
            caller: caller, data: command)
    }
}

extension Keyspace {
    /// An expansion is charged by its size, so that turns and replays are bounded as if the log had whole values.
    private static let expandedBytesPerWork = 64

    /// A key's data, if this revision last changed it.
    public borrowing func data(of key: Bytes, modifiedAt revision: UInt64) -> Bytes? {
        guard let record = contents.map.record(for: key), record.modified == revision, case .data(let data) = record.value else {
            return nil
        }
        return data
    }

    /// The entry to apply in place of a delta. If its comparison fails, the value is not needed, and the outline serves.
    mutating func expand(_ entry: Entry) throws(Unapplicable) -> Entry {
        guard let delta = DeltaCommand(entry) else { throw .unreadable(index: entry.index, .malformedDelta) }
        let outline = delta.outline
        guard let record = contents.map.record(for: outline.key), record.modified == outline.revision else {
            return entry.carrying(outline.command, version: outline.version)
        }
        guard case .data(let base) = record.value, let command = delta.command(against: base) else {
            throw .damagedBase(index: entry.index)
        }
        contents.work += delta.valueSize / Self.expandedBytesPerWork
        return entry.carrying(command, version: outline.version)
    }
}
