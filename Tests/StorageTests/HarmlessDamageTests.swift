import Base
import Consensus
import LogFormat
import Storage
import Testing
import VirtualDisk

/// Damage where nothing is missing: a start goes on, and says what it found.
@Suite struct HarmlessDamage {
    private func limits() -> StorageLimits {
        var limits = smallLimits()
        limits.coveredBytesRead = 0
        return limits
    }

    /// Two snapshots, of 100 and 150; segments that nobody reads any more, some that are read and covered, some that are needed,
    /// and a spare.
    private func lived() throws -> Rig {
        let rig = try Rig(limits: limits())
        rig.logRoomBytes = .max
        rig.commit(Turn(token: 1, hardState: HardState(term: 1, votedFor: 7), entries: entries(1...1)))
        for first in stride(from: 2, through: 197, by: 3) as StrideThrough<UInt64> {
            rig.commit(Turn(token: first, entries: entries(first...first + 2, size: 150 + Int(first) * 3)))
            if first == 101 || first == 152 {
                rig.beginSnapshot(Index(first - 1), term: 1, chunks: [Bytes([UInt8](repeating: 5, count: 3_000))])
                rig.settle()
            }
        }
        rig.compact(151)
        rig.rest()
        return rig
    }

    /// Whether a start may do without what stood at that byte.
    private func isNeeded(_ file: DiskFile, _ offset: Int, _ frames: [InspectedFrame]) -> Bool {
        switch file {
        case .snapshot(let index): return index == 151 && offset < 64
        case .segment(let number):
            return frames.contains { frame in
                let bytes = frame.offset..<frame.offset + Format.frameHeaderBytes + frame.header.payloadBytes
                return frame.header.segment == number && frame.header.lastIndex > 151 && bytes.contains(offset)
            }
        default: return false
        }
    }

    @Test("One changed byte anywhere: a start where nothing is missing, a refusal where something is")
    func changedBytes() throws {
        let rig = try lived()
        var frames: [InspectedFrame] = []
        _ = Storage.inspect(rig.disk, limits: limits()) { frames.append($0) }
        let model = rig.readAll(from: 152)
        #expect(rig.segments.count > 5 && model.last?.index == 199)
        var random = SplitMix64(seed: 30)
        var (started, refused) = (0, 0)
        for (file, size) in try rig.disk.list() {
            for _ in 0..<60 {
                let offset = Int(random.next(below: UInt64(size)))
                let disk = rig.disk.copy()
                disk.damage(file) { $0[offset] ^= UInt8(1 << random.next(below: 8)) }
                let place = "\(file.name) at \(offset)"
                do {
                    let again = try Rig(disk, limits: limits())
                    #expect(!isNeeded(file, offset, frames), "\(place): something is missing")
                    #expect(again.readAll(from: 152) == model, "\(place)")
                    // It goes on, and the next start finds that too.
                    again.settle()
                    again.commit(Turn(token: 1, entries: entries(200...230, size: 300)))
                    let last = try Rig(disk, limits: limits())
                    #expect(last.readAll(from: 152) == model + entries(200...230, size: 300), "\(place)")
                    started += 1
                } catch {
                    #expect(isNeeded(file, offset, frames), "\(place): \(error)")
                    refused += 1
                }
            }
        }
        #expect(started > 300 && refused > 10, "\(started) starts, \(refused) refusals")
    }

    @Test("The last frame damaged, and a snapshot that covers it: every start finds that it is not missed", arguments: [false, true])
    func lastCovered(witnessed: Bool) throws {
        let rig = try Rig(limits: limits())
        rig.commit(Turn(token: 1, hardState: HardState(term: 1, votedFor: 7), entries: entries(1...6)))
        rig.commit(Turn(token: 2, entries: entries(7...9)))
        rig.beginSnapshot(9, term: 1, chunks: [Bytes([UInt8](repeating: 5, count: 3_000))])
        rig.settle()
        if witnessed { rig.rest() }
        var frames: [InspectedFrame] = []
        _ = Storage.inspect(rig.disk, limits: limits()) { frames.append($0) }
        rig.disk.damage(.segment(frames[1].header.segment)) { $0[frames[1].offset + Format.frameHeaderBytes] ^= 1 }
        for _ in 0..<2 { try Rig(rig.disk, limits: limits()).rest() }
        let again = try Rig(rig.disk, limits: limits())
        #expect(again.recovered.lastIndex == 9)
        again.commit(Turn(token: 1, entries: entries(10...10)))
        #expect(try Rig(rig.disk, limits: limits()).recovered.lastIndex == 10)
    }

    @Test("The last two frames damaged, and a snapshot that covers the first of them: the second may be missing", arguments: [false, true])
    func lastTwo(witnessed: Bool) throws {
        let rig = try Rig(limits: limits())
        rig.commit(Turn(token: 1, hardState: HardState(term: 1, votedFor: 7), entries: entries(1...6)))
        rig.commit(Turn(token: 2, entries: entries(7...9)))
        rig.beginSnapshot(9, term: 1, chunks: [Bytes([UInt8](repeating: 5, count: 3_000))])
        rig.settle()
        rig.commit(Turn(token: 3, entries: entries(10...11)))
        if witnessed { rig.rest() }
        var frames: [InspectedFrame] = []
        _ = Storage.inspect(rig.disk, limits: limits()) { frames.append($0) }
        let file = DiskFile.segment(frames[1].header.segment)
        rig.disk.damage(file) { $0[frames[1].offset + Format.frameHeaderBytes] ^= 1 }
        #expect(try Rig(rig.disk.copy(), limits: limits()).recovered.lastIndex == 11)
        rig.disk.damage(file) { $0[frames[2].offset] ^= 1 }
        #expect(throws: RecoveryFailure.self) { try Storage.recover(from: rig.disk, limits: limits()) }
        #expect(!Storage.inspect(rig.disk, limits: limits()).starts)
    }

    @Test("What is left of a damaged directory is given out up to the first entry that is missing")
    func salvage() throws {
        let rig = try lived()
        let snapshot = rig.snapshot
        let model = rig.readAll(from: 152)
        var random = SplitMix64(seed: 32)
        var (whole, parts) = (0, 0)
        for (file, size) in try rig.disk.list() {
            for _ in 0..<30 {
                let disk = rig.disk.copy()
                disk.damage(file) { $0[Int(random.next(below: UInt64(size)))] ^= 16 }
                var found: [Entry] = []
                let failure = Storage.salvage(disk, of: 7, behind: snapshot, limits: limits()) { found.append($0) }
                #expect(found == Array(model.prefix(found.count)))
                #expect(
                    (failure == nil) == (found.count == model.count), "\(file.name): \(found.count) entries, \(String(describing: failure))"
                )
                if failure == nil { whole += 1 } else { parts += 1 }
            }
        }
        #expect(whole > 100 && parts > 5, "\(whole), \(parts)")
    }

    @Test("A segment whose renaming finds no space is still there, and is not forgotten")
    func renameWithoutSpace() throws {
        let rig = try lived()
        rig.disk.renamesFail = true
        for index in 200...260 as ClosedRange<UInt64> { rig.commit(Turn(token: index, entries: entries(index...index, size: 400))) }
        rig.disk.renamesFail = false
        for _ in 0..<3 {
            rig.advance(.seconds(2))
            rig.settle()
        }
        #expect(!rig.isFull && rig.failure == nil)
        for index in 261...400 as ClosedRange<UInt64> { rig.commit(Turn(token: index, entries: entries(index...index, size: 400))) }
        let numbers = rig.segments
        #expect(numbers == Array(numbers.first!...numbers.last!), "\(numbers)")
        #expect(try Rig(rig.disk, limits: limits()).recovered.lastIndex == 400)
    }
}
