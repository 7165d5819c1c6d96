import Admission
import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Storage

// What a storm adds to a member's turns.
extension World {
    /// Makes a blank disk this member's, as at its first start.
    func format(_ member: Machine) {
        let identity = Identity(member: member.id, name: member.name)
        do {
            try member.disk.perform(Storage.format(identity, limits: plan.storageLimits).steps)
        } catch {
            preconditionFailure("an empty disk cannot be formatted: \(error)")
        }
    }

    func stayOut(_ member: Machine, _ reason: @autoclosure () -> String) {
        if member.isUp { end(member, resets: true) }
        member.life = .out
        hash.fold(now, 2 << 8 | member.number, 0)
        note(member.number, turningPoint: true, "stays out: \(reason())")
    }

    func ask(_ leader: Machine, toHandOverTo target: Int, for waiter: Waiter = .nobody) {
        note(leader.number, "is asked to hand over to n\(target)")
        ask(leader, .transferLeadership(to: MemberID(UInt64(target))), for: waiter)
    }

    func check(_ member: Machine, _ process: Machine.Process) {
        let glance = process.node.replica.glance()
        if let law = glance.brokenLaw { return report("invariant", "n\(member.number): \(law)") }
        look(at: member, process, glance)
        if let archive { noteForArchive(member, process, archive) }
    }

    /// The effects that only a storm's clients care for.
    func serveClients(of member: Machine, _ process: Machine.Process) {
        for news in member.effects.group.news {
            guard survives(member) else { return }
            if flood == nil { give(news, of: member) } else { hearInFlood(news, of: member) }
        }
        wakeTakes(at: member, process)
        if flood != nil { abandonSome(of: member) }
        beginLongEntry(of: member)
        for case .differs(let other, let index) in member.effects.notes {
            report("state-machine", member, "and n\(other.rawValue) wrote different snapshots at entry \(index)")
        }
        for case .snapshotArrived in member.effects.notes { statistics.snapshotsInstalled += 1 }
        if plan.hasLittleMemory { checkRetention(of: member, process) }
        checkWatchesServed(by: member, process)
    }

    /// What a step has made durable.
    func follow(_ step: DiskStep, in lane: DiskOperation.Lane, on member: Machine) {
        switch lane {
        case .log: member.durable.did(step, member.id)
        case .read: break
        case .background:
            switch step {
            case .rename(.snapshotDraft, to: .snapshot(let index)):
                // Snapshots hold what is committed, and nothing else.
                let term = index <= UInt64(oracle.committed.count) ? oracle.committed[Int(index) - 1] : 0
                if term == 0 { report("state-machine", member, "has a snapshot through \(index), which is not committed") }
                member.durable.nextSnapshot = (Int(index), term)
            case .syncDirectory:
                if member.durable.nextSnapshot != nil { snapshotIsNamed(member) }
                member.durable.nameSnapshot()
            default: break
            }
        }
    }

    func deliver(_ answer: Answer, to waiter: Waiter, of member: Machine) {
        if case .outcome(let outcome) = answer.result { member.acknowledged = max(member.acknowledged, outcome.revision) }
        switch waiter {
        case .client(let operation): give(answer.result, to: operation, of: member)
        case .session(let slot): giveSession(answer.result, to: slot)
        case .watcher(let number, let call): give(answer.result, to: watchClients[number], call: call)
        case .contender(let number, let call, let request): give(answer.result, to: contenders[number], call: call, request, member)
        case .writer(let revision, let compacted): give(answer.result, toWriterOf: revision, compacted: compacted, member)
        case .slowReader(let isList): give(answer, toSlowReaderAt: member, isList: isList)
        case .bulkReader: give(answer.result, toBulkReaderAt: member)
        case .holder(let number, let asked, let leapt): give(answer.result, toHolder: number, asked: asked, leapt: leapt, of: member)
        case .past(let revision, let key): give(answer.result, toReaderOf: key, at: revision, member)
        case .errand(let number): give(answer.result, toErrand: number)
        case .flooder: give(answer, toFlooderAt: member)
        case .bystander: give(answer.result, toBystanderAt: member)
        case .archiver(let lane): give(answer, toArchiverOf: member, lane)
        case .nobody, .closure: break
        }
    }

    // MARK: The end of a process

    /// The replica says that it cannot go on: its disk failed. Somebody starts it again a little later.
    func exit(_ member: Machine, _ failure: ReplicaFailure) {
        if case .storage(.damaged) = failure, oracle.mayBeLost.contains(member.number) {
            end(member, resets: true)
            return restart(member, after: member.downTime)
        }
        guard member.exitsWithLoss else {
            return report("failure", member, "stopped though its disk did not fail: \(failure)")
        }
        failDisk(member)
    }

    /// After a sync that failed nobody knows what is on the disk; the kernel may have dropped what it could not write.
    /// Somebody looks after the disk and starts the member again.
    func failDisk(_ member: Machine) {
        end(member, resets: true)
        member.disk.crash(.someSectors, &member.diskRandom)
        member.disk.syncsUntilFailure = nil
        member.disk.writesUntilFailure = nil
        member.exitsWithLoss = false
        restart(member, after: member.downTime)
    }

    /// The process has ended before its answer.
    func lose(_ waiter: Waiter) {
        switch waiter {
        case .client(let operation): clientLoses(operation)
        case .errand(let number): errands[number].isAsked = false
        case .holder(let number, _, _): holders[number].lose()
        case .session, .watcher, .contender, .writer, .bulkReader, .slowReader, .past, .flooder, .bystander, .archiver, .nobody, .closure:
            break
        }
    }
}
