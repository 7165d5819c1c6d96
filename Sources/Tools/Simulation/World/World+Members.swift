import Admission
@_spi(Sabotage) import Base
import Consensus
import DequeModule
@_spi(Sabotage) import Keyspace
import LogFormat
@_spi(Sabotage) import Node
@_spi(Sabotage) import Replica
import Storage

// A member's process: what `Startup` and `Member` do around a replica.
extension World {
    /// Makes a blank disk this member's, as at its first start.
    func format(_ member: SimulatedMember) {
        let identity = Identity(member: member.id, name: member.name)
        do {
            try member.disk.perform(Storage.format(identity, limits: plan.storageLimits).steps)
        } catch {
            preconditionFailure("an empty disk cannot be formatted: \(error)")
        }
    }

    /// Starts the process from what the disk holds. When it cannot, the member stays out.
    func start(_ member: SimulatedMember, isRepaired: Bool = false) {
        guard member.life == .down else { return }
        let recovery: Recovery
        // Without one, the running member replays the whole log, as after `--force-new-cluster`.
        let restorer = member.incarnation % 3 == 0 ? nil : Restorer(recording: plan.history, memoryBytes: plan.replicaLimits.memoryBytes)
        do throws(RecoveryFailure) {
            recovery = try Storage.recover(from: member.disk, limits: plan.storageLimits, replayer: restorer)
        } catch {
            if isRepaired, error.isDamage { return report("repair", member, "is repaired and cannot start: \(error)") }
            return refuseStart(member, error)
        }
        guard case .member(let recovered) = recovery else {
            guard plan.replicaLimits.sabotage == .wipedDiskRejoins else { return startBlank(member) }
            format(member)
            member.durable = DurableState()
            return start(member)
        }
        if let cut = recovered.cut { note(member.number, "cuts the end of its log at \(cut)") }
        judge(recovered, of: member)
        if member.incarnation > 0 { statistics.restarts += 1 }
        hash.fold(now, 1 << 8 | member.number, recovered.lastIndex.rawValue)
        member.life = .running
        member.input = NodeInput()
        member.snapshotWork = nil
        member.effects = NodeEffects()
        member.isTurnScheduled = false
        member.armedFor = .max
        member.operations = []
        member.laneFree = [now, now, now]
        member.calls = Slots()
        member.asked = Slots()
        member.last = SimulatedMember.LastSeen()
        member.last.term = recovered.hardState.term
        member.lastWord = nil
        member.ownWrites = OwnWrites()
        member.ownWrites.sabotage = plan.replicaLimits.sabotage
        for other in members where other.number != member.number {
            // What a machine without power left open ends with the first word of its successor.
            breakConnection(connection(of: other.number, to: member.number))
        }
        member.peers = MemberSet()
        guard recovered.bootstrap != nil else { return findCluster(member, recovered.identity) }
        run(recovered, member, restorer)
    }

    /// The member knows its cluster.
    func run(_ recovered: consuming Recovered, _ member: SimulatedMember, _ restorer: Restorer? = nil) {
        note(member.number, turningPoint: true, "starts with term \(recovered.hardState.term), log through \(recovered.lastIndex)")
        do throws(RecoveryFailure) {
            let process = try makeNode(recovered, member, restorer ?? Restorer())
            member.process = process
            oracle.decayed.remove(member.number)
            arm(member, process)
        } catch {
            end(member, resets: true)
            refuseStart(member, error)
        }
    }

    private func makeNode(
        _ recovered: consuming Recovered, _ member: SimulatedMember, _ restorer: Restorer
    ) throws(RecoveryFailure) -> SimulatedMember.Process {
        let identity = recovered.identity
        var limits = plan.replicaLimits
        limits.featureLevel = member.featureLevel
        if let quotas = plan.quotas { limits.quota = quotas.randomly(&member.dice) }
        if let quota = limits.quota, member.number == 1 { limits.compaction = .eager(storeBytes: quota / 2) }
        var parameters = plan.parameters
        if plan.mixesTimeouts {
            let timeout = Interval.milliseconds(member.dice.next(below: 2) == 0 ? 100 : 450)
            parameters.electionTimeout = timeout...timeout + timeout
        }
        member.patience = Interval(
            nanoseconds: parameters.electionTimeout.lowerBound.nanoseconds - parameters.heartbeatInterval.nanoseconds)
        let log = WriteAheadLog(recovered, limits: plan.storageLimits, now: member.clock.instant(at: now))
        var replica = try Replica(
            recovered, on: log, from: member.disk, first: recovered.bootstrap ?? Configuration(members: []), seed: member.dice.next(),
            parameters: parameters, storageLimits: plan.storageLimits, limits: limits, restorer: restorer,
            now: member.clock.instant(at: now))
        replica.startRecord(plan.history)
        replica.isWatched = sink != nil
        return SimulatedMember.Process(
            Node(
                replica, on: log, identity: identity, address: member.address, limits: plan.nodeLimits, join: joinAddress(for: member),
                isLearner: member.joinsAsLearner, now: member.clock.instant(at: now)))
    }

    /// The disk is not what it was: right, when a fault made it so.
    private func refuseStart(_ member: SimulatedMember, _ failure: RecoveryFailure) {
        if failure.isDamage, oracle.mayBeLost.contains(member.number) || oracle.decayed.contains(member.number) {
            return beginRepair(member, failure)
        }
        if case .disk = failure, member.exitsWithLoss {
            note(member.number, turningPoint: true, "cannot start: \(failure)")
            return failDisk(member)
        }
        report("recovery", member, "cannot start though nothing damaged its disk: \(failure)")
    }

    func stayOut(_ member: SimulatedMember, _ reason: @autoclosure () -> String) {
        member.life = .out
        hash.fold(now, 2 << 8 | member.number, 0)
        note(member.number, turningPoint: true, "stays out: \(reason())")
    }

    // MARK: The loop

    /// Somebody asks for something, and waits for the answer.
    func ask(
        _ member: SimulatedMember, _ body: Request.Body, for waiter: Waiter, until deadline: Instant = .never, from flow: Flow = .member
    ) {
        var request = Request(id: RequestID(member.calls.add(waiter)), deadline: deadline, body: body)
        request.flow = flow
        member.input.turn.requests.append(request)
        wake(member)
    }

    func ask(_ leader: SimulatedMember, toHandOverTo target: Int, for waiter: Waiter = .nobody) {
        note(leader.number, "is asked to hand over to n\(target)")
        ask(leader, .transferLeadership(to: MemberID(UInt64(target))), for: waiter)
    }

    /// Something came in: the loop takes a turn soon.
    func wake(_ member: SimulatedMember) {
        guard !member.isTurnScheduled, member.isUp, !member.isPaused else { return }
        member.isTurnScheduled = true
        let delay = 5_000 + member.dice.next() & 0x3_ffff + member.processorDelay.nanoseconds
        queue.add(.turn, at: now + delay, member: member.number, incarnation: member.incarnation)
    }

    func takeTurn(_ member: SimulatedMember) {
        guard member.isUp, !member.isPaused else { return }
        guard let process = member.process else { return member.repair == nil ? search(member) : continueRepair(member) }
        let own = member.clock.instant(at: now)
        guard !member.input.isEmpty || own >= process.node.deadline else { return arm(member, process) }
        member.input.turn.now = own
        member.input.turn.wallMs = member.clock.wallMs(at: now)
        member.input.turn.processorDelay = member.processorDelay
        statistics.steps += 1
        measureMemory(of: member, process)
        process.node.step(&member.input, into: &member.effects)
        let glance = process.node.replica.glance()
        if let law = glance.brokenLaw { return report("invariant", "n\(member.number): \(law)") }
        look(at: member, process, glance)
        if let archive { noteForArchive(member, process, archive) }
        obey(member, process)
        if plan.hasLittleMemory, member.isUp { checkRetention(of: member, process) }
        member.effects.removeAll()
        guard member.isUp else { return }
        checkWatchesServed(by: member, process)
        arm(member, process)
    }

    private func arm(_ member: SimulatedMember, _ process: SimulatedMember.Process) {
        if !member.input.isEmpty { wake(member) }
        let deadline = process.node.deadline
        guard deadline != .never else { return }
        let at = max(member.clock.time(of: deadline), now + 20_000)
        guard at < member.armedFor else { return }
        member.armedFor = at
        queue.add(.timer, at: at, member: member.number, incarnation: member.incarnation)
    }

    /// In the order of `Member.obey`; a crash may come between any two effects.
    private func obey(_ member: SimulatedMember, _ process: SimulatedMember.Process) {
        if let failure = member.effects.failure { return exit(member, failure) }
        for place in member.effects.group.send.indices {
            guard survives(member) else { return }
            send(member.effects.group.send[place], from: member)
        }
        for place in member.effects.operations.indices {
            guard survives(member) else { return }
            run(member.effects.operations[place], of: member)
        }
        for order in member.effects.orders {
            guard survives(member) else { return }
            obey(order, of: member)
        }
        for place in member.effects.group.answers.indices {
            guard survives(member) else { return }
            give(member.effects.group.answers[place], of: member)
        }
        for news in member.effects.group.news {
            guard survives(member) else { return }
            if flood == nil { give(news, of: member) } else { hearInFlood(news, of: member) }
        }
        if flood != nil { abandonSome(of: member) }
        encodeSnapshot(of: member)
        beginLongEntry(of: member)
        for reply in member.effects.group.snapshotReplies { give(reply, of: member) }
        for (number, fetched) in member.effects.group.fetched {
            if let call = member.fetches.take(number) { answer(call, fetched) }
        }
        for case .differs(let other, let index) in member.effects.notes {
            report("state-machine", member, "and n\(other.rawValue) wrote different snapshots at entry \(index)")
        }
        for case .snapshotArrived in member.effects.notes { statistics.snapshotsInstalled += 1 }
        if sink != nil {
            for what in member.effects.notes { note(member.number, "\(what)") }
            for event in member.effects.group.events {
                note(member.number, turningPoint: event.isTurningPoint, event.text { "n\($0.rawValue)" })
            }
        }
    }

    /// Counts an effect; false when the process dies before it.
    private func survives(_ member: SimulatedMember) -> Bool {
        guard let planned = member.plannedCrash else { return true }
        guard planned.effects == 0 else {
            member.plannedCrash?.effects -= 1
            return true
        }
        if planned.isLoss { wipe(member) } else { crash(member, planned.power, down: planned.down) }
        return false
    }

    private func give(_ answer: Answer, of member: SimulatedMember) {
        if case .outcome(let outcome) = answer.result { member.acknowledged = max(member.acknowledged, outcome.revision) }
        switch member.calls.take(answer.id.rawValue) {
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
        case .stranger(let number): give(answer.result, toStranger: number, of: member)
        case .flooder: give(answer, toFlooderAt: member)
        case .bystander: give(answer.result, toBystanderAt: member)
        case .archiver(let lane): give(answer, toArchiverOf: member, lane)
        case .nobody: break
        case nil: report("answers", member, "answered a request twice, or one that nobody made")
        }
    }

    // MARK: The end of a process

    /// The replica says that it cannot go on: its disk failed. Somebody starts it again a little later.
    private func exit(_ member: SimulatedMember, _ failure: ReplicaFailure) {
        note(member.number, turningPoint: true, "ends: \(failure)")
        if case .mustReload = failure { return crash(member, nil, down: .milliseconds(50)) }
        if case .storage(.damaged) = failure, oracle.mayBeLost.contains(member.number) {
            end(member, resets: true)
            return queue.add(.start, at: now + member.downTime.nanoseconds, member: member.number, incarnation: member.incarnation)
        }
        guard member.exitsWithLoss else {
            return report("failure", member, "stopped though its disk did not fail: \(failure)")
        }
        end(member, resets: true)
        failDisk(member)
    }

    /// After a sync that failed nobody knows what is on the disk; the kernel may have dropped what it could not write.
    /// Somebody looks after the disk and starts the member again.
    func failDisk(_ member: SimulatedMember) {
        member.disk.crash(.someSectors, &member.diskRandom)
        member.disk.syncsUntilFailure = nil
        member.disk.writesUntilFailure = nil
        member.exitsWithLoss = false
        queue.add(.start, at: now + member.downTime.nanoseconds, member: member.number, incarnation: member.incarnation)
    }

    /// Killed, or without power. What the disk was doing stops where it is.
    func crash(_ member: SimulatedMember, _ power: Fault.PowerLoss?, down: Interval) {
        guard member.isUp else { return }
        hash.fold(now, 3 << 8 | member.number, UInt64(member.incarnation))
        note(member.number, turningPoint: true, power == nil ? "is killed" : "loses its power")
        if power != nil, Int(member.last.appliedIndex.rawValue) > member.durable.count { statistics.powerCutsAheadOfLog += 1 }
        interruptDisk(member)
        end(member, resets: power == nil)
        if let power { member.disk.crash(power, &member.diskRandom) }
        queue.add(.start, at: now + down.nanoseconds, member: member.number, incarnation: member.incarnation)
    }

    /// The process is gone. With `resets` its kernel still speaks, and ends its connections at once.
    func end(_ member: SimulatedMember, resets: Bool) {
        member.life = .down
        member.incarnation += 1
        member.process = nil
        member.bootstrap = nil
        member.repair = nil
        for call in member.fetches.takeAll() { answer(call, nil) }
        member.plannedCrash = nil
        member.input = NodeInput()
        member.isTurnScheduled = false
        member.operations = []
        member.last.role = .follower
        loseWatchers(of: member)
        for waiter in member.calls.takeAll() {
            switch waiter {
            case .client(let operation): clientLoses(operation)
            case .errand(let number): errands[number].isAsked = false
            case .stranger(let number): answer(number, .failure(CallFailure("the connection broke", isUndone: false)))
            case .holder(let number, _, _): holders[number].lose()
            case .session, .watcher, .contender, .writer, .bulkReader, .slowReader, .past, .flooder, .bystander, .archiver, .nobody: break
            }
        }
        for other in members where other.number != member.number {
            let own = connection(of: member.number, to: other.number)
            breakConnection(own)
            let theirs = connection(of: other.number, to: member.number)
            guard connections[theirs].isUp else { continue }
            if resets {
                breakConnection(theirs)
            } else {
                // A machine without power says nothing: only its silence tells.
                silence(theirs, for: worldRandom.next(below: Interval.keepalive.nanoseconds))
            }
        }
    }
}

extension Event {
    /// Who leads changes, or what a log holds is taken back.
    fileprivate var isTurningPoint: Bool {
        switch self {
        case .campaign, .becameLeader, .steppedDown, .truncated, .removed, .installed, .transferStarted: true
        default: false
        }
    }
}
