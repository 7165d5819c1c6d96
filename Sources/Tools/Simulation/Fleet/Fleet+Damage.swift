import Base
import LogFormat
import Storage

// What befalls the files of a member that is down.
extension Fleet {
    func damage(_ member: Machine, _ place: Fault.DamagePlace) {
        let segments = member.disk.segments
        guard let some = segments.randomly(&member.diskRandom).map(DiskFile.segment) else { return }
        switch place {
        case .middle: flipBits(in: some, frames(of: some, member), member)
        case .end:
            let file = DiskFile.segment(segments[max(0, segments.count - 2)])
            flipBits(in: file, frames(of: file, member).suffix(512), member)
        case .state: flipBits(in: .state, 0..<64, member)
        case .bothStates: for block in [0, Format.blockBytes] { flipBits(in: .state, block..<block + 64, member) }
        case .identity: flipBits(in: .identity, 0..<40, member)
        case .unreadable: if let offset = frames(of: some, member).randomly(&member.diskRandom) { member.disk.ruin(some, at: offset) }
        case .lastBlocks, .lastSegment:
            // A start leaves a witness of the last frame. Without any, the loss is that of `Fault.putBack`: no member can know of it.
            guard (try? Storage.recover(from: member.disk, limits: plan.storageLimits)) != nil,
                let last = segments.last(where: { !frames(of: .segment($0), member).isEmpty })
            else { return }
            guard place == .lastBlocks else { return member.disk.lose(segments.filter { $0 >= last }.map(DiskFile.segment)) }
            let lost = frames(of: .segment(last), member).suffix((1 + Int(member.diskRandom.next(below: 3))) * Format.blockBytes)
            member.disk.damage(.segment(last)) { bytes in for offset in lost { bytes[offset] = 0 } }
        }
    }

    private func flipBits(in file: DiskFile, _ range: Range<Int>, _ member: Machine) {
        member.disk.damage(file) { bytes in
            for _ in 0..<1 + member.diskRandom.next(below: 3) {
                guard let offset = range.randomly(&member.diskRandom) else { return }
                bytes[offset] ^= 1 << UInt8(member.diskRandom.next(below: 8))
            }
        }
    }

    /// The bytes of a segment from its first frame to the last one that is not zero.
    private func frames(of file: DiskFile, _ member: Machine) -> Range<Int> {
        var end = 0
        member.disk.damage(file) { bytes in end = (bytes.lastIndex { $0 != 0 } ?? 0) + 1 }
        return Format.framesStart..<max(Format.framesStart, end)
    }
}
