import Base
import LogFormat

/// Finds the intact parts of a damaged segment. It looks for a frame header at each sector, and for a record at each byte that belongs
/// to no other record.
struct RecordScan {
    enum Found {
        /// A frame comes with its entries only if they cannot be checked one by one: in format 1, or without the salt.
        case frame(FrameHeader, entries: [Entry])
        case record(EntryRecord)
        case newerFormat(Int)
    }

    private let directory: any DirectoryImage
    private let segment: UInt64
    private let member: MemberID
    private let salt: UInt32?
    /// No frame is longer. The window always reaches this far ahead.
    private let reach: Int
    private var offset: Int
    private var end: Int
    private var window = Bytes()
    private var windowStart = 0

    init(_ offsets: Range<Int>, of segment: UInt64, in directory: any DirectoryImage, member: MemberID, salt: UInt32?, reach: Int) {
        (offset, end) = (offsets.lowerBound, offsets.upperBound)
        (self.segment, self.directory, self.member, self.salt, self.reach) = (segment, directory, member, salt, reach)
    }

    mutating func next() throws(DiskError) -> (found: Found, offsets: Range<Int>)? {
        while try fillWindow() {
            let (start, place) = (offset, offset - windowStart)
            let isSectorStart = start.isMultiple(of: Format.sectorBytes)
            if isSectorStart, isBlankSector(at: start) {
                offset += Format.sectorBytes
            } else if isSectorStart, let found = takeFrame() {
                return (found, start..<offset)
            } else if let salt, window[place] != 0, let (record, next) = EntryRecord.find(at: place, in: window, salt: salt) {
                offset = windowStart + next
                return (.record(record), start..<offset)
            } else {
                offset += 1
            }
        }
        return nil
    }

    /// `offset` is at most one frame ahead.
    func isBlankSector(at offset: Int) -> Bool {
        let sector = bytes(at: offset, count: Format.sectorBytes)
        return !sector.isEmpty && sector.withUnsafeBytes { isBlank($0) }
    }

    private func bytes(at offset: Int, count: Int) -> Bytes {
        window[min(offset - windowStart, window.count)..<min(offset - windowStart + count, window.count)]
    }

    /// False at the end.
    private mutating func fillWindow() throws(DiskError) -> Bool {
        if offset < end, windowStart + window.count < min(offset + reach, end) {
            let count = min(2 * reach, end - offset)
            (window, windowStart) = (Bytes(), offset)
            window = try directory.readAroundErrors(.segment(segment), offset: offset, count: count)
            if window.count < count { end = offset + window.count }
        }
        return offset < end
    }

    private mutating func takeFrame() -> Found? {
        let header: FrameHeader
        do { header = try FrameHeader(decoding: bytes(at: offset, count: Format.sectorBytes), member: member) } catch {
            guard case .newerFormat(let version) = error else { return nil }
            offset += Format.sectorBytes
            return .newerFormat(version)
        }
        guard header.segment == segment else { return nil }
        guard header.format == 1 || salt == nil else {
            offset += Format.frameHeaderBytes
            return .frame(header, entries: [])
        }
        let frame = bytes(at: offset, count: header.extent)
        offset += header.extent
        return .frame(header, entries: Frame.payloadMatches(header, frame) ? (try? Frame.entries(header, frame)) ?? [] : [])
    }
}
