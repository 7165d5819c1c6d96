import Base
import Consensus
import LogFormat
import Node
import Replica
import Storage

// Disk operations: each lane does one after the other; an operation's steps are done when it ends, or some of them when
// the process dies before.
extension Fleet {
    /// Of a slow disk, in nanoseconds.
    private static var longestOperation: UInt64 { 2_000_000_000 }

    func run(_ operation: DiskOperation, of member: Machine) {
        let slot: Int
        if let free = member.operations.firstIndex(where: { $0 == nil }) {
            slot = free
            member.operations[slot] = Machine.Running(operation: operation)
        } else {
            slot = member.operations.count
            member.operations.append(Machine.Running(operation: operation))
        }
        var time: UInt64 = 10_000
        for step in operation.steps {
            switch step {
            case .create(_, let size): time += 100_000 + UInt64(size) * 20
            case .sync, .syncDirectory:
                time += 40_000 + member.diskRandom.next() & 0x3_ffff + member.syncDelay.nanoseconds
                if let most = plan.syncsTake { time += most.nanoseconds / 2 + member.diskRandom.next(below: most.nanoseconds / 2) }
            case .read(_, _, let count): time += 20_000 + UInt64(count)
            case .write, .cut, .rename, .remove: time += 4_000
            }
        }
        // Two slow disks in one, and an operation of many steps, would outlast the storm: what never ends is a hang.
        for times in member.slowness { time = min(time * UInt64(times), Self.longestOperation) }
        time = min(time, Self.longestOperation)
        let lane =
            switch operation.lane {
            case .log: 0
            case .read: 1
            case .background: 2
            }
        var end = max(now, member.laneFree[lane]) + time
        // Several slow operations in a row would outlast it too.
        if !member.slowness.isEmpty { end = min(end, max(member.laneFree[lane] + 1, now + Self.longestOperation)) }
        member.laneFree[lane] = end
        queue.add(.diskDone, at: end, member: member.number, number: slot, incarnation: member.incarnation)
    }

    func diskDone(_ member: Machine, _ slot: Int) {
        guard member.hangs == 0 else {
            member.operations[slot]?.isHeld = true
            return
        }
        guard let running = member.operations[slot].take() else { return }
        var reads: [Bytes] = []
        var result: DiskResult?
        for step in running.operation.steps {
            do throws(DiskError) {
                if plan.copiesOnWrite, running.operation.lane == .log { try refuseIfFull(step, of: member) }
                try member.disk.perform(step, &reads)
            } catch {
                result = .failed(error)
                note(member.number, "\(error)")
                break
            }
            didStore(step, in: running.operation.lane, on: member)
        }
        if running.operation.lane == .log { member.volume.modifiedMs = member.clock.wallMs(at: now) }
        hash.fold(now, 4 << 8 | member.number, running.operation.id)
        member.input.completions.append(
            .init(operation: running.operation.id, result: result ?? .done(reads: reads, free: member.disk.free)))
        wake(member)
    }

    /// A copy-on-write file system needs new space to overwrite, and may run out of it in the middle of a write.
    private func refuseIfFull(_ step: DiskStep, of member: Machine) throws(DiskError) {
        guard case .write(let file, _, _) = step, member.disk.free < 8 << 10 else { return }
        // A trial compares runs, so chance must not decide its service.
        guard plan.trial != nil || !member.diskRandom.oneIn(4) else { return }
        try tear(step, of: member, isLog: true)
        throw DiskError(call: "pwrite", file: file, code: 28, message: "No space", isFull: true)
    }

    /// The disk no longer hangs: what it owes ends soon.
    func releaseDisk(_ member: Machine) {
        for slot in member.operations.indices where member.operations[slot]?.isHeld == true {
            member.operations[slot]?.isHeld = false
            queue.add(
                .diskDone, at: now + 100_000 + member.diskRandom.next(below: 2_000_000), member: member.number,
                number: slot, incarnation: member.incarnation)
        }
    }

    /// The process dies while its disk works: some steps are done, the next one perhaps in part.
    func interruptDisk(_ member: Machine) {
        for case let running? in member.operations where running.operation.lane != .read {
            let steps = running.operation.steps
            guard !steps.isEmpty, member.hangs == 0 else { continue }
            let done = Int(member.diskRandom.next(below: UInt64(steps.count)))
            var reads: [Bytes] = []
            do throws(DiskError) {
                for step in steps[..<done] {
                    try member.disk.perform(step, &reads)
                    didStore(step, in: running.operation.lane, on: member)
                }
                try tear(steps[done], of: member, isLog: running.operation.lane == .log)
            } catch {
                note(member.number, "\(error)")
            }
        }
    }

    /// A write that was under way: whole sectors of it are there.
    private func tear(_ step: DiskStep, of member: Machine, isLog: Bool) throws(DiskError) {
        guard case .write(let name, let offset, let slices) = step, let bytes = slices.first else { return }
        let sectors = bytes.count / Format.sectorBytes
        let kept = Int(member.diskRandom.next(below: UInt64(sectors + 1))) * Format.sectorBytes
        if isLog { didStore(step, in: .log, on: member) }
        guard kept > 0 else { return }
        member.disk.write(bytes[0..<min(kept, bytes.count)], to: try member.disk.open(name), at: offset)
    }
}
