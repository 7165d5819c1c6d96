import Base
import EtcdFiles
import Testing

@Suite("etcd's write-ahead log")
struct EtcdLogTests {
    @Test("Entries are read across files, overwrites and snapshots, beyond the commit index")
    func roundTrip() throws {
        for seed: UInt64 in 1...200 {
            let written = WrittenLog(seed: seed, receivesSnapshots: seed % 2 == 0)
            let (log, entries) = try written.read()
            #expect(entries == written.entries, "seed \(seed)")
            #expect(log.committed.rawValue == written.committed && log.snapshot.index.rawValue == written.base, "seed \(seed)")
            #expect(log.member == 7 && log.cluster == 9 && !log.hasTornTail)
        }
    }

    @Test("An interrupted write loses only the records that it did not finish")
    func tornTail() throws {
        var torn = 0
        for seed: UInt64 in 1...300 {
            var written = WrittenLog(seed: seed)
            let last = written.files.count - 1
            // A write into preallocated space stops at a sector. One that grows the file may stop anywhere.
            let isPreallocated = seed % 2 == 0
            let end = written.draw(written.files[last].count) & (isPreallocated ? ~511 : ~0)
            guard end >= 64 else { continue }
            written.files[last].removeSubrange(end...)
            let (log, entries) = try written.read(preallocated: isPreallocated ? 4096 : 0)
            let expected = written.frames.last { $0.bytes.upperBound <= end }?.entries
            #expect(entries == expected, "seed \(seed)")
            if log.hasTornTail { torn += 1 }
        }
        #expect(torn > 100)
    }

    @Test("A flipped bit is reported as damage, or changes no entry")
    func flippedBit() throws {
        var reported = 0
        for seed: UInt64 in 1...600 {
            var written = WrittenLog(seed: seed)
            let frame = written.frames[written.draw(written.frames.count)]
            let offset = frame.bytes.lowerBound + written.draw(frame.bytes.count)
            let bit: UInt8 = 1 << written.draw(8)
            written.files[frame.file][offset] ^= bit
            do {
                let entries = try written.read().entries
                #expect(entries == written.entries, "seed \(seed)")
            } catch let error as EtcdFileError {
                #expect(error.code == .damaged && error.description.contains("is damaged"), "seed \(seed): \(error)")
                reported += 1
            }
        }
        #expect(reported > 560)
    }

    @Test("A zeroed sector or a missing file is not taken for the end of the log")
    func holes() {
        for seed: UInt64 in 1...200 {
            var written = WrittenLog(seed: seed)
            let frame = written.frames[written.frames.count - 2]
            if seed % 2 == 0, written.files.count > 2 {
                written.files[1] = []
            } else if frame.bytes.lowerBound >= 512 {
                let start = 512 * written.draw(frame.bytes.lowerBound / 512)
                written.files[frame.file].replaceSubrange(start..<start + 512, with: [UInt8](repeating: 0, count: 512))
            } else {
                continue
            }
            #expect(throws: EtcdFileError.self, "seed \(seed)") { _ = try written.read() }
        }
    }
}
