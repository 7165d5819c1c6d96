import Base
import Consensus
import Keyspace
import LogFormat
import Replica
import Storage

// Damage that the checkers must know the cluster to survive.
extension World {
    /// Puts the copy of a directory back, unless no algorithm could make up for that: the member would forget a term or a vote, an
    /// entry that the quorum of the other voters lacks, or a change of members. With a member that lags, it would make a majority of
    /// the earlier voters.
    func putBack(_ member: Machine) {
        guard let (disk, old) = member.copy.take(), member.process != nil else { return }
        // A change of members counts from when it is appended, and this member may already have acknowledged it.
        let electorates = [oracle.inForce.voters] + member.configurations.filter { $0.index > oracle.inForce.index }.map(\.voters)
        crash(member, nil, down: .milliseconds(300))
        let present = member.durable
        let isHeld = electorates.allSatisfy { voters in
            voters.members.count { $0 != member.number && members[$0 - 1].durable.holdsAll(of: present) } > voters.count / 2
        }
        let keepsMembers = old.count >= min(present.count, oracle.inForce.index)
        guard old.hardState == present.hardState, isHeld, keepsMembers else { return }
        note(member.number, turningPoint: true, "has its old directory again")
        oracle.putBack.insert(member.number)
        let capacity = member.disk.capacity
        member.volume.disk = disk
        member.durable = old
        member.disk.capacity = capacity
    }

    // MARK: On all members at once

    /// Kills all members and damages every voter's log and snapshots. Each entry and each chunk stays whole on some voter.
    func decay(down: Interval) {
        let voters = oracle.inForce.voters.members.map { members[$0 - 1] }
        let isSettled = members.allSatisfy { $0.configurations.allSatisfy { $0.index <= oracle.inForce.index } }
        guard voters.count > 1, isSettled, oracle.decayed.count == 0,
            oracle.inForce.configuration.members.allSatisfy({ !oracle.mayBeLost.contains(Int($0.id.rawValue)) }),
            voters.allSatisfy({ $0.durable.count > 0 })
        else { return }
        for member in members { crash(member, nil, down: down + .milliseconds(member.dice.next(below: 500))) }
        var held = voters.map(entries(of:))
        let needed = countEntries(in: held)
        for (place, member) in voters.enumerated() {
            oracle.decayed.insert(member.number)
            let (before, originals) = (held[place], destroySectors(of: member))
            held[place] = entries(of: member)
            guard countEntries(in: held) < needed else { continue }
            held[place] = before
            for (file, bytes) in originals.reversed() { member.disk.damage(file) { $0.copyBytes(from: bytes) } }
        }
        decaySnapshots(of: voters)
    }

    /// Answers the files as they were.
    private func destroySectors(of member: Machine) -> [(DiskFile, [UInt8])] {
        var originals: [(DiskFile, [UInt8])] = []
        let segments = member.disk.segments
        for _ in 0..<1 + member.diskRandom.next(below: 6) {
            // The end of the log is where the hard cases are.
            let among = member.diskRandom.next(below: 2) == 0 ? segments.suffix(2) : segments[...]
            guard let number = among.randomly(&member.diskRandom) else { continue }
            // Zeros over the last frame, with no witness, look like a write that never happened.
            let isZeroed = !segments.suffix(3).contains(number) && member.diskRandom.next(below: 2) == 0
            member.disk.damage(.segment(number)) { bytes in
                originals.append((.segment(number), Array(bytes)))
                let size = member.diskRandom.next(below: 2) == 0 ? Format.sectorBytes : Format.blockBytes
                let start = Int(member.diskRandom.next(below: UInt64(bytes.count / size))) * size
                for offset in start..<start + size { bytes[offset] = isZeroed ? 0 : UInt8(truncatingIfNeeded: member.diskRandom.next()) }
            }
        }
        return originals
    }

    private func entries(of member: Machine) -> [Stretch] {
        (try? Remains(member.disk, limits: plan.storageLimits))?.log.stretches ?? []
    }

    private func countEntries(in held: [[Stretch]]) -> Int {
        Stretch.merging(held.flatMap { $0 }).reduce(0) { $0 + $1.first.distance(to: $1.last) + 1 }
    }

    /// Flips bits in each newest snapshot, as far as a repair can still join it.
    private func decaySnapshots(of voters: [Machine]) {
        var copies: [DiskFile: SnapshotCopies] = [:]
        for member in voters {
            guard let file = member.disk.newestSnapshot else { continue }
            var snapshot =
                copies[file]
                ?? SnapshotCopies(
                    holders: voters.filter { $0.disk.newestSnapshot == file }.map(\.number), founders: plan.members,
                    chunkBytes: plan.replicaLimits.snapshotChunkBytes + SnapshotFormat.chunkHeadBytes)
            member.disk.damage(file) { bytes in
                let content = Bytes(copying: UnsafeRawBufferPointer(rebasing: bytes[SnapshotHeader.contentStart...]))
                for _ in 0..<4 {
                    var offset = Int(member.diskRandom.next(below: UInt64(bytes.count)))
                    // Nothing reads the padding after the header. The head, which has the configuration, takes its share.
                    if (Format.sectorBytes..<SnapshotHeader.contentStart).contains(offset) {
                        offset = min(SnapshotHeader.contentStart + offset % 256, bytes.count - 1)
                    }
                    let before = offset - SnapshotHeader.contentStart
                    let isInHead = before >= 0 && SnapshotHead(beginning: content[0..<before]) == nil
                    if snapshot.admit(.init(member: member.number, offset: offset, isInHead: isInHead)) { bytes[offset] ^= 0x10 }
                }
            }
            copies[file] = snapshot
        }
    }
}

/// The bits that were flipped in the voters' copies of one snapshot.
struct SnapshotCopies {
    struct Flip {
        let member: Int
        let offset: Int
        let isInHead: Bool
    }

    let holders: [Int]
    /// The members up to this number have the first configuration in their identity.
    let founders: Int
    let chunkBytes: Int
    var flips: [Flip] = []

    /// Records the flip, unless it would leave a chunk without a copy that a repair can reach.
    mutating func admit(_ flip: Flip) -> Bool {
        guard holders.contains(where: { $0 != flip.member && isIntact($0, around: flip) }) else { return false }
        flips.append(flip)
        guard !canReadHead else { return true }
        flips.removeLast()
        return false
    }

    /// Only the head names the members that have joined, and tells them of the others. So one member must have all of it, or the founders
    /// together.
    private var canReadHead: Bool {
        guard holders.contains(where: { $0 > founders }) else { return true }
        let inHead = flips.filter(\.isInHead)
        return holders.contains { holder in !inHead.contains { $0.member == holder } }
            || inHead.allSatisfy { flip in holders.contains { $0 <= founders && isIntact($0, around: flip) } }
    }

    private func isIntact(_ member: Int, around flip: Flip) -> Bool {
        !flips.contains { $0.member == member && abs($0.offset - flip.offset) < chunkBytes }
    }
}
