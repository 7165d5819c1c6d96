import Base
import Consensus
import Health
import Keyspace
import Node
import Replica

// One run of a `Trial`. Each member has three clients that ask again and again: for a read, a lease's renewal and a write.
extension World {
    private static let lease: UInt64 = 78
    private static let probePause = Interval.milliseconds(250)
    /// A member notices within `stallPatience` that it lags, and a read that was waiting by then fails after `leaderWait`.
    private static let longestReadyWithoutRead: UInt64 = 6_000_000_000

    func begin(_ trial: Trial) {
        service = ServiceRecord(excusedAt: members.map { _ in 0 })
        later(.seconds(1)) { [unowned self] in grantProbesLease() }
        later(Trial.onset) { [unowned self] in sicken(trial) }
    }

    private func grantProbesLease() {
        guard members[0].process != nil else { return report("liveness", members[0], "has not started") }
        let waiter = Waiter.closure { [unowned self] answer in
            guard case .outcome = answer?.result else { return later(Self.probePause) { [unowned self] in grantProbesLease() } }
            for member in members {
                for kind in ServiceRecord.Service.allCases { probe(kind, at: member) }
            }
            reviewReadiness()
        }
        ask(members[0], .grantLease(Self.lease, ttlMs: 600_000), for: waiter)
    }

    // MARK: Illness

    private func sicken(_ trial: Trial) {
        guard let leader = members.firstIndex(where: \.isLeader) else { return report("liveness", "nobody leads a healthy cluster") }
        let places = Array(members[leader...] + members[..<leader])
        service?.places = places
        for (member, condition) in zip(places, trial.conditions) {
            let first = faults.count
            if let condition { apply(condition, to: member, trial) }
            let numbers = Array(first..<faults.count)
            service?.faults.append(numbers)
            numbers.forEach(begin(fault:))
        }
        measure(after: trial.settling) { [unowned self] in
            guard trial.heals else { return isOver = true }
            heal(trial)
            measure(after: trial.settling) { [unowned self] in isOver = true }
        }
    }

    private func apply(_ condition: Trial.Condition, to member: Machine, _ trial: Trial) {
        note(member.number, turningPoint: true, "falls ill: \(words(of: condition))")
        let number = member.number
        let others = members.map(\.number).filter { $0 != number }
        switch condition {
        case .dead: faults.append(.crash(number, afterEffects: 0, power: nil, down: plan.storm))
        case .frozen: faults.append(.pause(number, lasting: plan.storm))
        case .hungDisk: faults.append(.hang(number, lasting: plan.storm))
        case .fullDisk: faults.append(.full(number, room: 0, lasting: plan.storm))
        case .slowDisk: member.syncDelay = trial.delay
        case .starved: member.processorDelay = trial.delay / 8
        case .deaf: faults += others.map { .oneWay(Link(from: $0, to: number), held: false, lasting: plan.storm) }
        case .mute: faults += others.map { .oneWay(Link(from: number, to: $0), held: false, lasting: plan.storm) }
        case .hungDiskAndShortOfMemory:
            faults.append(.hang(number, lasting: plan.storm))
            later(.seconds(2)) { [budget = plan.replicaLimits.memoryBytes] in member.process?.otherMemory = budget * 7 / 8 }
        }
    }

    private func heal(_ trial: Trial) {
        guard let member = service?.places[trial.subject] else { return }
        note(member.number, turningPoint: true, "is healed")
        service?.faults[trial.subject].forEach(end(fault:))
        // Writes that were refused for lack of space do not wait, so a verdict may be good again before the next one commits.
        if trial.conditions[trial.subject] == .fullDisk { oldestWriteAt = 0 }
        member.syncDelay = .zero
        member.processorDelay = .zero
        member.process?.otherMemory = 0
        start(member)
    }

    // MARK: Service

    private var forcedCompactions: Int { members.reduce(0) { $0 + ($1.process?.node.replica.memoryStatus.compactions ?? 0) } }

    private func measure(after settling: Interval, then next: @escaping () -> Void) {
        later(settling) { [unowned self] in
            let before = forcedCompactions
            service?.periods.append(ServiceRecord.Period(members: members.count))
            service?.isMeasuring = true
            later(Trial.window) { [unowned self] in
                guard var record = service else { return }
                record.isMeasuring = false
                record.periods[record.periods.count - 1].forcedCompactions = forcedCompactions - before
                note(0, turningPoint: true, "reads, renewals and writes by place: \(record.periods[record.periods.count - 1].answers)")
                service = record
                next()
            }
        }
    }

    private func probe(_ kind: ServiceRecord.Service, at member: Machine) {
        let again = { [unowned self] in later(Self.probePause) { [unowned self] in probe(kind, at: member) } }
        guard member.process != nil else { return again() }
        let key = Bytes(utf8: "p\(member.number)")
        let body: Request.Body =
            switch kind {
            case .read: .read(.single(.get(key: key)), .linearizable)
            case .renewal: .lease(.keepAlive(Self.lease))
            case .write: .write(Command.single(.set(key: key, value: .data(Self.probeValue))).encode(), session: 0, sequence: 0)
            }
        if kind == .write { noteWriteArrival() }
        // A write that is in the log has no deadline, so the client keeps its own.
        var isOpen = true
        let close = { [unowned self] (answer: Answer?) in
            guard exchange(&isOpen, with: false) else { return }
            if case .outcome(let outcome) = answer?.result, !outcome.isOutOfSpace { count(kind, at: member) }
            again()
        }
        later(plan.replicaLimits.leaderWait) { close(nil) }
        ask(member, body, for: .closure(close), until: member.clock.instant(at: now) + plan.replicaLimits.leaderWait)
    }

    private static let probeValue = Bytes(utf8: String(repeating: "v", count: 400))

    private func count(_ kind: ServiceRecord.Service, at member: Machine) {
        guard var record = service.take() else { return }
        if kind == .read { record.excusedAt[member.number - 1] = now }
        if record.isMeasuring, let place = record.places.firstIndex(where: { $0 === member }) {
            record.periods[record.periods.count - 1].answers[place][kind.rawValue] += 1
        }
        service = record
    }

    private func reviewReadiness() {
        later(.milliseconds(100)) { [unowned self] in reviewReadiness() }
        checkVerdicts()
        for member in members {
            let isReady = member.process.map { $0.node.whyNotReady == nil } == true && !member.isPaused
            let promisesReads = !isReady && member.isLeader && verdict(of: member)?.steps.contains { $0.kind == .read } == true
            if !isReady, !promisesReads { service?.excusedAt[member.number - 1] = now }
            guard let since = service?.excusedAt[member.number - 1], now > since + Self.longestReadyWithoutRead else { continue }
            report("readiness", member, "says that \(isReady ? "it is ready" : "reads work"), and has answered no read for 6 s")
        }
    }
}
