import Archive
import Base
import Keyspace
import Node
import Replica

/// A list or a backup whose client takes its time.
struct SlowReader {
    let id: RequestID
    var version: FrozenKeyspace
    var scan: KeyScan
    /// A backup keeps the whole version until it ends.
    let isList: Bool
    var advancedAt: Instant
    /// Its client reads nothing until the calm.
    let stalls: Bool
}

// Members with little memory: slow readers, other uses of memory that come and go, and the bound on what frozen versions retain.
extension World {
    func actOnMemory() {
        for member in members where member.isUp {
            guard let process = member.process else { continue }
            let budget = plan.replicaLimits.memoryBytes
            process.otherMemory = isCalm || sideDice.next(below: 4) > 0 ? 0 : Int(sideDice.next(below: UInt64(budget)))
            for place in process.readers.indices.reversed() where isCalm || !process.readers[place].stalls {
                advanceReader(at: place, process, now: member.clock.instant(at: self.now))
            }
            if !isCalm, let quotas = plan.quotas, sideDice.next(below: 200) == 0 {
                var limits = process.node.replica.limits
                limits.quota = quotas.randomly(&sideDice)
                member.input.heard.append(.resized(limits, plan.parameters))
                wake(member)
            }
            guard !isCalm, process.readers.count < 3, sideDice.next(below: 4) == 0 else { continue }
            let isList = sideDice.next(below: 2) == 0
            ask(member, .freeze(.local, for: isList ? .read(.prefix("b")) : .inspect), for: .slowReader(isList: isList))
        }
    }

    func give(_ answer: Answer, toSlowReaderAt member: Machine, isList: Bool) {
        guard case .frozen(let version) = answer.result else { return }
        let scan = KeyScan(.prefix(isList ? "b" : ""))
        member.process?.readers.append(
            SlowReader(
                id: answer.id, version: isList ? version.narrowed(to: scan) : version, scan: scan, isList: isList,
                advancedAt: member.clock.instant(at: self.now), stalls: sideDice.next(below: 3) == 0))
    }

    private func advanceReader(at place: Int, _ process: Machine.Process, now: Instant) {
        var reader = process.readers[place]
        _ = reader.version.keys(&reader.scan, maxKeys: 5, maxBytes: .max)
        guard !reader.scan.isFinished else {
            process.readers.remove(at: place)
            return process.node.replica.releaseVersion(reader.id)
        }
        if reader.isList {
            reader.version = reader.version.narrowed(to: reader.scan)
            process.node.replica.narrowVersion(reader.id, to: reader.scan.unread, keepsHistory: false)
        }
        reader.advancedAt = now
        process.node.replica.noteProgress(ofVersion: reader.id, at: now)
        process.readers[place] = reader
    }

    /// A reader that has stalled must not be the reason why writers are paced.
    private func checkStalledReaders(of member: Machine, _ process: Machine.Process) {
        let (limits, now) = (plan.replicaLimits, member.clock.instant(at: self.now))
        let isHeldBack =
            process.node.replica.memoryStatus.bytesInUse > MemoryBounds(budget: limits.memoryBytes).readers
            && member.effects.group.endedReaders.isEmpty
            && process.readers.contains {
                now - $0.advancedAt > limits.readerPatience && process.node.replica.retainedRecordBytes(of: $0.id) > limits.memoryBytes / 32
            }
        process.heldBackSince = isHeldBack ? process.heldBackSince ?? now : nil
        if now - (process.heldBackSince ?? now) > .milliseconds(150) {
            report("retention", member, "is short of memory for a reader that has stalled")
        }
    }

    /// After a turn's effects. Compares each version with the store key by key, so it relies on none of the replica's counts.
    func checkRetention(of member: Machine, _ process: Machine.Process) {
        let ended = member.effects.group.endedReaders
        process.readers.removeAll { ended.contains($0.id) }
        checkStalledReaders(of: member, process)
        guard process.checkedRevision != process.node.replica.revision || !ended.isEmpty else { return }
        process.checkedRevision = process.node.replica.revision
        var all: [Bytes: [UInt64]] = [:]
        var retained = 0
        for reader in process.readers {
            let records = process.node.replica.recordsRetained(by: reader.version)
            let (bytes, counted) = (records.reduce(0) { $0 + $1.bytes }, process.node.replica.retainedRecordBytes(of: reader.id))
            guard bytes <= counted else { return report("retention", member, "counts \(counted) bytes for a reader that retains \(bytes)") }
            for record in records where all[record.key]?.contains(record.since) != true {
                all[record.key, default: []].append(record.since)
                retained += record.bytes
            }
        }
        process.retained = max(retained, process.node.replica.retainedRecordBytesOfSnapshot)
        let (budget, store) = (plan.replicaLimits.memoryBytes, process.node.replica.space.storeBytes)
        if process.retained > max(budget - store, budget / 8) {
            report("retention", member, "retains \(process.retained) bytes beside a store of \(store), with a budget of \(budget)")
        }
    }
}
