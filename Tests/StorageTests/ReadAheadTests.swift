import Base
import Disk
import LogFormat
import Storage
import Testing

@Suite final class ReadAheadTests {
    private let temporary = TemporaryDirectory()
    private let directory: RealDirectory
    private let files: [(file: DiskFile, size: Int)] = [(.identity, 70_001), (.stateDraft, 0), (.state, 16_384)]

    init() throws {
        directory = try RealDirectory(path: temporary.path)
        var random = SplitMix64(seed: 1)
        for (file, size) in files {
            let content = Bytes((0..<size).map { _ in UInt8(truncatingIfNeeded: random.next()) })
            try directory.perform([.create(file, size: size), .write(file, offset: 0, slices: [content])])
        }
    }

    @Test(arguments: [512, 5_000, 60_000]) func givesTheBytesOfAPlainRead(count: Int) throws {
        var reports: [[Int]] = []
        let ahead = ReadAheadDirectory(directory, blockBytes: 8_192) { reports.append([$1, $2]) }
        ahead.willRead(files)
        // The second pass is behind the blocks.
        for (file, size) in files + files {
            for offset in stride(from: 0, through: size, by: count - 100) {
                #expect(try ahead.read(file, offset: offset, count: count) == directory.read(file, offset: offset, count: count))
            }
        }
        #expect(Array(reports.prefix(2)) == [[0, 86_385], [8_192, 86_385]])
    }

    @Test func seesWritesAndMissingData() throws {
        let ahead = ReadAheadDirectory(directory, blockBytes: 8_192) { _, _, _ in }
        ahead.willRead(files)
        _ = try ahead.read(.identity, offset: 0, count: 3)
        try ahead.perform([.write(.identity, offset: 0, slices: ["new"]), .cut(.identity, size: 3), .remove(.state)])
        #expect(try ahead.read(.identity, offset: 0, count: 3) == "new")
        ahead.willRead(files)
        #expect(try ahead.read(.identity, offset: 0, count: 100) == "new")
        #expect(throws: DiskError.self) { try ahead.read(.state, offset: 0, count: 100) }
    }
}
