@_spi(Sabotage) import Base
import Consensus
@_spi(Sabotage) import Keyspace
import LogFormat
@_spi(Sabotage) import Node
@_spi(Sabotage) import Replica
import Start
import Storage

// How a storm's members are started, and what may come of it.
extension World {
    /// The founders meet each other; whoever comes later is told of some member that clients know.
    func flags(of member: Machine) -> StartSettings {
        var settings = StartSettings()
        settings.name = member.name
        settings.isLearner = member.flags.isLearner
        // Short, so that a restart can still come within another member's timeouts.
        settings.limits.firstAnswers = .milliseconds(5)
        if member.isNewcomer {
            let others = directory.filter { $0 != member.number }
            settings.join = members[(others.randomly(&member.dice) ?? 1) - 1].listing.hostPort
        } else {
            settings.founders = members.prefix(plan.members).map(\.listing)
        }
        return settings
    }

    func draw(_ limits: inout ReplicaLimits, _ parameters: inout Parameters, for member: Machine) {
        limits.featureLevel = member.featureLevel
        if let quotas = plan.quotas { limits.quota = quotas.randomly(&member.dice) }
        if let quota = limits.quota, member.number == 1 { limits.compaction = .eager(storeBytes: quota / 2) }
        if plan.mixesTimeouts {
            let timeout = member.dice.next(below: 2) == 0 ? Plan.shortTimeout : .milliseconds(450)
            parameters.electionTimeout = timeout...timeout + timeout
        }
        member.patience = Interval(
            nanoseconds: parameters.electionTimeout.lowerBound.nanoseconds - parameters.heartbeatInterval.nanoseconds)
    }

    /// Now and then a member dies just before or after it has written down which cluster is its own.
    func carryOut(_ work: StartWork, on member: Machine) {
        var fate: UInt64 = 2
        switch work {
        case .open where plan.replicaLimits.sabotage == .wipedDiskRejoins && member.disk.segments.isEmpty:
            format(member)
            member.durable = DurableState()
        case .create:
            // A blank disk under a name that has voted: whoever answers must keep it out. Then the operator gives it up.
            later(.milliseconds(50), on: member) { self.stayOut(member, "its disk is blank: the others know it under an id that it lost") }
        case .settle(let identity, _):
            guard admits(identity, on: member) else { return }
            if plan.groups.contains(.process) { fate = member.dice.next(below: 16) }
        default: break
        }
        do {
            let result = fate == 0 ? nil : try perform(work, on: member)
            guard fate > 1, let result else { return crash(member, .someSectors, down: .milliseconds(50)) }
            check(work, on: member)
            advanceStart(of: member, .finished(result))
        } catch RecoveryFailure.disk(let error) where !error.isUnreadable {
            note(member.number, turningPoint: true, "cannot start: \(error)")
            failDisk(member)
        } catch {
            guard oracle.mayBeLost.contains(member.number) else { return report("repair", member, "cannot repair: \(error)") }
            stayOut(member, "\(error)")
        }
    }

    private func admits(_ identity: Identity, on member: Machine) -> Bool {
        let first = try? Configuration(decoding: identity.configuration)
        if identity.member != member.id {
            // Who was alone begins another cluster.
            if !member.isNewcomer, plan.members > 1 {
                report("first-meeting", member, "lost its disk, and would be let in under its old name")
            }
            stayOut(member, "its disk is blank")
        } else if let first, !first.members.isEmpty, first != configuration {
            report("first-meeting", member, "begins with \(first), not with all members")
        }
        return member.isUp
    }

    private func check(_ work: StartWork, on member: Machine) {
        switch (work, member.readFailure.take()) {
        case (_, let failure?) where failure.isDamage:
            guard !oracle.mayBeLost.contains(member.number), !oracle.decayed.contains(member.number) else { return }
            report("recovery", member, "cannot start though nothing damaged its disk: \(failure)")
        case (.examine, _):
            if let damage = member.repair?.irreparable, !oracle.mayBeLost.contains(member.number) {
                report("repair", member, "cannot repair: \(damage.summary)")
            }
            member.hasRepaired = true
            member.hasExaminedDamage = true
        case (.load, nil): oracle.decayed.remove(member.number)
        case (.recover, nil):
            guard let recovered = member.recovered, recovered.identity.member == member.id else { return }
            judge(recovered, of: member)
            if member.incarnation > 0 { statistics.restarts += 1 }
            hash.fold(now, 1 << 8 | member.number, recovered.lastIndex.rawValue)
            member.last = Machine.LastSeen(term: recovered.hardState.term)
            member.lastWord = nil
            member.ownWrites = OwnWrites()
            member.ownWrites.sabotage = plan.replicaLimits.sabotage
        default: break
        }
    }

    func follow(_ verdict: StartVerdict, of member: Machine) {
        switch verdict {
        case .wait, .run: break
        case .hold, .startOver: report("false-hold", member, "gives way, although no other cluster exists")
        case .refuse(let refusal):
            guard member.recovered?.identity.member == member.id else { return stayOut(member, "\(refusal.text)") }
            // An operator looks into it, and starts it again.
            note(member.number, turningPoint: true, "must not start: \(refusal.text)")
            end(member, resets: true)
            restart(member, after: member.downTime)
        case .fail(let failure):
            if case .disk = failure, member.exitsWithLoss || member.repair != nil { return failDisk(member) }
            if member.repair?.irreparable != nil { return stayOut(member, "\(failure)") }
            // A start repairs only once, so new damage ends the process. The next start must repair it.
            if failure.isDamage, member.isDamagedAgain {
                note(member.number, turningPoint: true, "stops, since its disk was damaged again during the repair")
                return failDisk(member)
            }
            if member.repair != nil { return report("repair", member, "gives up though nothing is lost: \(failure)") }
            if failure.isDamage { return report("repair", member, "is repaired and cannot start: \(failure)") }
            report("recovery", member, "cannot start though nothing damaged its disk: \(failure)")
        }
    }

    /// A repaired member has every committed entry that it had, and takes no other entry for committed.
    func judgeRepair(_ terms: [UInt64], _ recovered: borrowing Recovered, of member: Machine) {
        member.hasRepaired = false
        let known = Int(recovered.committed.rawValue)
        // It may have acknowledged an entry of an earlier term that was committed later, without it.
        for (place, term) in oracle.committed.enumerated()
        where place < known || member.durable.holds(place + 1, term) && oracle.committedIn[place] == term {
            guard place < terms.count, terms[place] == term || terms[place] == DurableState.covered else {
                return report("repair", member, "is repaired and lacks entry \(place + 1) of term \(term), which is committed")
            }
        }
        if recovered.hardState.term > member.durable.hardState.term { member.durable.hardState = recovered.hardState }
    }
}
