import Admission
import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Storage

// A machine's running node: what `Member` does around it.
extension Fleet {
    /// Somebody asks for something, and waits for the answer.
    func ask(
        _ member: Machine, _ body: Request.Body, for waiter: Waiter, until deadline: Instant = .never, from flow: Flow = .member
    ) {
        var request = Request(id: RequestID(member.calls.add(waiter)), deadline: deadline, body: body)
        request.flow = flow
        member.input.turn.requests.append(request)
        wake(member)
    }

    /// Something came in: the loop takes a turn soon.
    func wake(_ member: Machine) {
        guard !member.isTurnScheduled, member.isUp, !member.isPaused else { return }
        member.isTurnScheduled = true
        let delay = 5_000 + member.dice.next() & 0x3_ffff + member.processorDelay.nanoseconds
        queue.add(.turn, at: now + delay, member: member.number, incarnation: member.incarnation)
    }

    func takeTurn(_ member: Machine) {
        guard !member.isPaused, let process = member.process else { return }
        let own = member.clock.instant(at: now)
        guard !member.input.isEmpty || own >= process.node.deadline else { return arm(member, process) }
        member.input.turn.now = own
        member.input.turn.wallMs = member.clock.wallMs(at: now)
        member.input.turn.processorDelay = member.processorDelay
        // A real measurement includes the store that a long entry has just built, which this sum cannot see yet.
        if plan.hasLittleMemory, !member.input.turn.hasLongEntryRun {
            member.input.turn.memoryInUse = process.otherMemory + process.node.replica.space.storeBytes + process.retained
        }
        statistics.steps += 1
        process.node.step(&member.input, into: &member.effects)
        inspect(member, process)
        if member.effects.failure == nil, violation == nil, let broken = process.node.brokenInvariant {
            report("invariant", "n\(member.number): \(broken)")
        }
        if violation == nil, obey(member) { finishTurn(of: member, process) }
        member.effects.removeAll()
        if member.isUp { arm(member, process) }
    }

    func arm(_ member: Machine, _ process: Machine.Process) {
        if !member.input.isEmpty { wake(member) }
        let deadline = process.node.deadline
        guard deadline != .never else { return }
        let at = max(member.clock.time(of: deadline), now + 20_000)
        guard at < member.armedFor else { return }
        member.armedFor = at
        queue.add(.timer, at: at, member: member.number, incarnation: member.incarnation)
    }

    /// In the order of `Member.obey`; a crash may come between any two effects. False if the process has ended.
    private func obey(_ member: Machine) -> Bool {
        if let failure = member.effects.failure {
            note(member.number, turningPoint: true, "ends: \(failure)")
            if case .mustReload = failure { crash(member, nil, down: .milliseconds(50)) } else { stop(member, after: failure) }
            return false
        }
        if sink != nil {
            for what in member.effects.notes { note(member.number, what.text(naming: label)) }
            for event in member.effects.group.events { note(member.number, turningPoint: event.isTurningPoint, event.text(naming: label)) }
        }
        for place in member.effects.group.send.indices {
            guard survives(member) else { return false }
            send(member.effects.group.send[place], from: member)
        }
        for place in member.effects.operations.indices {
            guard survives(member) else { return false }
            run(member.effects.operations[place], of: member)
        }
        for order in member.effects.orders {
            guard survives(member) else { return false }
            obey(order, of: member)
        }
        for place in member.effects.group.answers.indices {
            guard survives(member) else { return false }
            let answer = member.effects.group.answers[place]
            switch member.calls.take(answer.id.rawValue) {
            case .closure(let waiter): waiter(answer)
            case let waiter?: give(answer, to: waiter, of: member)
            case nil: report("answers", member, "answered a request twice, or one that nobody made")
            }
        }
        // Another thread encodes snapshots.
        if let work = member.effects.group.snapshotWork {
            member.snapshotWork = work
            queue.add(.work, at: now + 200_000 + member.dice.next(below: 5_000_000), member: member.number, incarnation: member.incarnation)
        }
        for reply in member.effects.group.snapshotReplies { give(reply, of: member) }
        for (number, fetched) in member.effects.group.fetched { member.fetches.take(number)?(fetched) }
        return member.isUp
    }

    /// Counts an effect; false when the process dies before it.
    func survives(_ member: Machine) -> Bool {
        guard let planned = member.plannedCrash else { return true }
        guard planned.effects == 0 else {
            member.plannedCrash?.effects -= 1
            return true
        }
        if planned.isLoss { wipe(member) } else { crash(member, planned.power, down: planned.down) }
        return false
    }

    // MARK: The end of a process

    /// Killed, or without power. What the disk was doing stops where it is.
    func crash(_ member: Machine, _ power: Fault.PowerLoss?, down: Interval) {
        guard member.isUp else { return }
        hash.fold(now, 3 << 8 | member.number, UInt64(member.incarnation))
        note(member.number, turningPoint: true, power == nil ? "is killed" : "loses its power")
        if power != nil, Int(member.last.appliedIndex.rawValue) > member.durable.count { statistics.powerCutsAheadOfLog += 1 }
        interruptDisk(member)
        end(member, resets: power == nil)
        if let power { member.disk.crash(power, &member.diskRandom) }
        restart(member, after: down)
    }

    func wipe(_ member: Machine) {
        crash(member, nil, down: .milliseconds(500))
        member.volume = Volume()
    }

    /// The process is gone. With `resets` its kernel still speaks, and ends its connections at once.
    func end(_ member: Machine, resets: Bool) {
        member.endProcess()
        didEnd(member)
        for reply in member.fetches.takeAll() { reply(nil) }
        for waiter in member.calls.takeAll() {
            if case .closure(let waiter) = waiter { waiter(nil) } else { give(nil, to: waiter, of: member) }
        }
        for number in member.links {
            connections[number].isWanted = false
            breakConnection(number)
        }
        for number in connections.indices where connections[number].isUp && connections[number].to == member.number {
            // A machine without power says nothing: only its silence tells.
            if resets { breakConnection(number) } else { silence(number, for: networkDice.next(below: Interval.keepalive.nanoseconds)) }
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
