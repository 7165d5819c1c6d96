import Base

/// An entry as a frame holds it: its length as a varint, its packed bytes, its term less that of the entry before (4 bytes), and a
/// checksum (4 bytes). It can be found and checked when the frame around it is destroyed, and it names its predecessor as an
/// AppendEntries does. Frames of format 1 hold only the length and the packed bytes.
public struct EntryRecord: Sendable {
    public var entry: Entry
    public var previousTerm: Term

    @inlinable public static var trailerBytes: Int { 8 }

    public init(_ entry: Entry, previousTerm: Term) {
        self.entry = entry
        self.previousTerm = previousTerm
    }

    /// Writes a record, and answers its size.
    @inline(__always)
    static func encode(_ entry: Entry, previousTerm: Term, salt: UInt32, to target: UnsafeMutableRawPointer) -> Int {
        let start = encodeVarint(UInt64(entry.packed.count), to: target)
        let end = start + entry.packed.count
        let record = UnsafeMutableRawBufferPointer(start: target, count: end + trailerBytes)
        entry.packed.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: record[start..<end]).copyMemory(from: $0) }
        record.put(UInt32(clamping: entry.term.rawValue &- previousTerm.rawValue), end)
        record.put(checksum(UnsafeRawBufferPointer(rebasing: record[..<(end + 4)]), salt), end + 4)
        return record.count
    }

    /// The whole record that begins at `offset`, and where it ends; nil when none begins there. The entry shares `bytes`.
    public static func find(at offset: Int, in bytes: Bytes, salt: UInt32) -> (record: EntryRecord, end: Int)? {
        var reader = ByteReader(bytes, from: offset)
        guard let packed = try? reader.readLengthDelimited(), Entry.mayBegin(packed), let step = try? reader.read(UInt32.self),
            let written = try? reader.read(UInt32.self), let entry = try? Entry(unpacking: packed),
            entry.index > 0, entry.index <= .last, step < .max, UInt64(step) <= entry.term.rawValue,
            bytes[offset..<reader.offset - 4].withUnsafeBytes({ checksum($0, salt) }) == written
        else { return nil }
        return (EntryRecord(entry, previousTerm: Term(entry.term.rawValue - UInt64(step))), reader.offset)
    }

    /// No client knows the salt, so none can write a value that a repair takes for an entry.
    private static func checksum(_ bytes: UnsafeRawBufferPointer, _ salt: UInt32) -> UInt32 {
        var crc = CRC32C()
        crc.add(bytes)
        return crc.value ^ salt
    }
}
