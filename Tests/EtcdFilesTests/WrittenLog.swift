import Base
import EtcdFiles
import Foundation

/// A random write-ahead log in etcd's format, and what a reader must find in it.
struct WrittenLog {
    struct Frame {
        var file: Int
        var bytes: Range<Int>
        /// The entries after `base`, once this frame is written.
        var entries: [EtcdLog.Entry]
    }

    var files: [[UInt8]] = []
    private(set) var frames: [Frame] = []
    private(set) var entries: [EtcdLog.Entry] = []
    private(set) var base: UInt64 = 0
    private(set) var committed: UInt64 = 0
    private var term: UInt64 = 2
    private var checksum = CRC32C()
    private var random: SplitMix64

    private var last: UInt64 { base + UInt64(entries.count) }

    init(seed: UInt64, receivesSnapshots: Bool = false) {
        random = SplitMix64(seed: seed)
        beginFile()
        for _ in 0..<30 {
            switch draw(10) {
            case 0: beginFile()
            case 1:
                term += 1
                entries.removeLast(draw(Int(last - committed) + 1))
                append()
            case 2 where receivesSnapshots:
                (term, base, entries) = (term + 1, committed + 1 + UInt64(draw(6)), [])
                write(kind: 5, Self.message([base, term]))
                committed = base
            // etcd was killed before it committed this snapshot.
            case 3: write(kind: 5, Self.message([last + 1000, term]))
            default: append()
            }
            committed += UInt64(draw(Int(last - committed) + 1) / 2)
            write(kind: 3, Self.message([term, 7, committed]))
        }
    }

    /// A log of member 7 with these committed requests.
    init(requests: [Bytes]) {
        random = SplitMix64(seed: 0)
        beginFile()
        for (place, data) in requests.enumerated() { write(kind: 2, Self.message([0, term, UInt64(place + 1)], data)) }
        write(kind: 3, Self.message([term, 7, UInt64(requests.count)]))
    }

    mutating func draw(_ bound: Int) -> Int { Int(random.next(below: UInt64(bound))) }

    private mutating func beginFile() {
        files.append([])
        write(kind: 4, nil)
        write(kind: 1, Self.message([7, 9]))
    }

    private mutating func append() {
        let data = Bytes([UInt8](repeating: UInt8(1 + draw(255)), count: draw(4) == 0 ? draw(2000) : draw(20)))
        let type = UInt64(draw(2))
        entries.append(EtcdLog.Entry(term: Term(term), changesMembers: type == 1, data: data))
        write(kind: 2, Self.message([type, term, last], data.isEmpty ? nil : data))
    }

    private mutating func write(kind: UInt64, _ data: Bytes?) {
        checksum.add(data ?? Bytes())
        let record = Self.message([kind, UInt64(checksum.value)], data)
        let padding = -record.count & 7
        var frame = ByteWriter()
        frame.write(UInt64(record.count) | (padding == 0 ? 0 : UInt64(0x80 | padding) << 56))
        frame.write(record)
        frame.writeZeros(padding)
        let (file, start) = (files.count - 1, files[files.count - 1].count)
        files[file] += frame.finish().array
        frames.append(Frame(file: file, bytes: start..<start + 8 + record.count, entries: entries))
    }

    private static func message(_ numbers: [UInt64], _ data: Bytes? = nil) -> Bytes {
        var writer = ByteWriter()
        for (place, number) in numbers.enumerated() {
            writer.writeTag(field: place + 1, .varint)
            writer.writeVarint(number)
        }
        if let data {
            writer.writeTag(field: numbers.count + 1, .lengthDelimited)
            writer.writeVarint(UInt64(data.count))
            writer.write(data)
        }
        return writer.finish()
    }

    /// Leaves out the files that are empty.
    func read(preallocated: Int = 4096) throws -> (log: EtcdLog, entries: [EtcdLog.Entry]) {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("wal-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        for (number, bytes) in files.enumerated() where !bytes.isEmpty {
            let content = bytes + [UInt8](repeating: 0, count: number == files.count - 1 ? preallocated : 0)
            let file = fopen("\(directory.path)/\(hexadecimal(UInt64(number)))-\(hexadecimal(0)).wal", "w")!
            fwrite(content, 1, content.count, file)
            fclose(file)
        }
        let log = try EtcdLog(directory: directory.path)
        var found: [EtcdLog.Entry] = []
        try log.forEachEntry(after: Index(base)) { found.append($1) }
        return (log, found)
    }
}
