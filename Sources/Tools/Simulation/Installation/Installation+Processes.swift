import Base
import Archive
import Consensus
import LogFormat
import Node
import Replica
import Start
import Storage

// What `Member` and `Peers` do for a machine.
extension Installation {
    // MARK: Turns

    func wake(_ machine: Machine, at wanted: Instant = .zero) {
        let at = max(wanted, now + .microseconds(200))
        guard at < machine.turnAt else { return }
        machine.turnAt = at
        later(at - now, on: machine) { if machine.turnAt == at { self.takeTurn(machine) } }
    }

    private func takeTurn(_ machine: Machine) {
        machine.turnAt = .never
        guard let process = machine.process else { return }
        var effects = NodeEffects()
        machine.input.turn.now = now
        machine.input.turn.wallMs = wallMs(of: machine)
        process.node.step(&machine.input, into: &effects)
        if case .mustReload = effects.failure { return restart(machine) }
        if effects.failure != nil, pedigree.isRolledBack(machine) { return crash(machine) }
        if let failure = effects.failure { return report("failure", "\(machine.name) stops: \(failure)") }
        check(machine, process)
        machine.archiving?.times.note(process.node.replica, wallMs: wallMs(of: machine))
        for answer in effects.group.answers { machine.waiters.take(answer.id.rawValue)?(answer) }
        for (call, answer) in effects.group.fetched { machine.surveyors.take(call)?(answer) }
        for message in effects.group.send { send(message, from: machine, process) }
        for order in effects.orders { obey(order, of: machine) }
        for operation in effects.operations { give(to: machine, after: .milliseconds(2)) { self.perform(operation, on: machine) } }
        if var work = effects.group.snapshotWork { machine.input.turn.snapshotWork = work.run() }
        for reply in effects.group.snapshotReplies {
            guard let piece = machine.pieces.take(reply.call), machines[piece.sender - 1].incarnation == piece.incarnation else { continue }
            hear(.pieceAnswered(piece.transfer, .success(reply.result)), machines[piece.sender - 1])
        }
        if process.node.replica.isRemoved, machine.isEnabled, !isAutomatic {
            note(machine, "exits, as it was removed")
            machine.isEnabled = false
            later(.milliseconds(100), on: machine) { machine.end() }
        }
        wake(machine, at: machine.input.isEmpty ? process.node.deadline : now)
    }

    private func restart(_ machine: Machine) {
        note(machine, "restarts to load its leader's snapshot")
        machine.end()
        later(.milliseconds(50), on: machine) { self.start(machine) }
    }

    private func perform(_ operation: DiskOperation, on machine: Machine) {
        var reads: [Bytes] = []
        do throws(DiskError) {
            for step in operation.steps { try machine.disk.perform(step, &reads) }
            machine.input.completions.append(.init(operation: operation.id, result: .done(reads: reads, free: machine.disk.free)))
        } catch {
            machine.input.completions.append(.init(operation: operation.id, result: .failed(error)))
        }
    }

    private func give(to machine: Machine, after delay: Interval = .milliseconds(3), _ input: @escaping () -> Void) {
        guard machine.process != nil else { return }
        later(delay, on: machine) {
            input()
            self.wake(machine)
        }
    }

    private func hear(_ heard: Heard, _ machine: Machine) { give(to: machine) { machine.input.heard.append(heard) } }

    // MARK: The network

    private static let unreachable = CallFailure("no answer", isUndone: true)

    func listener(at endpoint: String, from caller: Machine) -> Machine? {
        if let path = ReturnPath(address: endpoint) { return callers(of: caller).first { $0.process?.node.identity.member == path.peer } }
        let other = machines.first { other in
            other.isUp && other.side == caller.side && other.peerSecret == caller.peerSecret && now >= other.resolvesAt
                && (other.url == endpoint || !endpoint.hasPrefix("http") && other.listing.address == endpoint)
        }
        return caller.oneWay == .dialsNobody || other?.oneWay == .acceptsNobody ? nil : other
    }

    /// The machines that offer this one a return path, on a connection of their own.
    private func callers(of machine: Machine) -> [Machine] {
        guard let id = machine.process?.node.identity.member else { return [] }
        return machines.filter { other in
            let link = other.links.first { $0.peer == id && !$0.isReturnPath }
            return other.process?.node.reaches(id) == true && farEnd(of: link, from: other) === machine
        }
    }

    private func maintainReturnPaths(of machine: Machine) {
        let open = callers(of: machine).compactMap { $0.process?.node.identity.member }
        for id in machine.returnPaths where !open.contains(id) { hear(.returnPath(id, isOpen: false), machine) }
        for id in open where !machine.returnPaths.contains(id) { hear(.returnPath(id, isOpen: true), machine) }
        machine.returnPaths = open
    }

    private func farEnd(of link: Machine.Link?, from caller: Machine) -> Machine? {
        guard let end = link?.end else { return nil }
        let other = machines[end.machine - 1]
        return other.incarnation == end.incarnation && other.side == caller.side ? other : nil
    }

    func maintainLinks(of machine: Machine) {
        if isAutomatic { maintainReturnPaths(of: machine) }
        for (place, link) in machine.links.enumerated() where farEnd(of: link, from: machine) == nil {
            let other = listener(at: link.endpoint, from: machine)
            machine.links[place].end = other.map { ($0.number, $0.incarnation) }
            if link.end != nil { hear(.disconnected(link.peer), machine) }
            if other != nil { hear(.connected(link.peer), machine) }
        }
    }

    /// The answer may be out of date when it arrives.
    func greet(_ endpoint: String, _ hello: Hello, from caller: Machine, then: @escaping (Result<Hello, CallFailure>) -> Void) {
        let other = listener(at: endpoint, from: caller)
        if let other { hear(.greetedBy(hello), other) }
        if let other { later(.zero, on: other) { self.advanceStart(of: other, .greeted(hello)) } }
        let answer = other?.hello(to: hello.from)
        let delay = other == nil && release.callsHang ? 2_000 : 1 + dice.next(below: isStormy && oneIn(10) ? 400 : 10)
        later(.milliseconds(delay), on: caller) {
            then(answer.map { .success($0) } ?? .failure(Self.unreachable))
        }
    }

    private func send(_ message: Message, from machine: Machine, _ process: SimulatedMember.Process) {
        let receiver: Machine?
        switch message.body {
        case .appendEntries, .requestVote, .timeoutNow, .readIndex:
            receiver = process.node.reaches(message.to) ? farEnd(of: machine.links.first { $0.peer == message.to }, from: machine) : nil
        case .appendEntriesReply, .requestVoteReply, .readIndexReply:
            receiver = machines.first {
                $0.side == machine.side && $0.site == machine.site && $0.process?.node.identity.member == message.to
            }
        }
        if let receiver { give(to: receiver) { receiver.input.turn.messages.append(message) } }
    }

    private func obey(_ order: Order, of machine: Machine) {
        switch order {
        case .connect(let id, let endpoint):
            machine.links.append(Machine.Link(peer: id, endpoint: endpoint, isReturnPath: ReturnPath(address: endpoint) != nil))
        case .disconnect(let id): machine.links.removeAll { $0.peer == id }
        case .greet(let id, let hello):
            guard let link = machine.links.first(where: { $0.peer == id }) else { return }
            greet(link.endpoint, hello, from: machine) { answer in
                // An answer does not outlive its connection.
                guard machine.links.contains(where: { $0.peer == id && $0.end?.incarnation == link.end?.incarnation }) else { return }
                self.hear(.greeted(id, answer), machine)
            }
        case .introduce(let call, _, let endpoint, let hello):
            greet(endpoint, hello, from: machine) { self.hear(.introduced(call, $0), machine) }
            if let other = listener(at: endpoint, from: machine), other.stopsAsApplicant, other.hello(to: 0)?.cluster == 0 { other.stop() }
        case .sendPiece(var chunk, let id, let endpoint):
            guard let other = listener(at: endpoint, from: machine), other.process?.node.identity.member == id,
                other.process?.node.identity.cluster == machine.process?.node.identity.cluster
            else { return hear(.pieceAnswered(chunk.call, .failure(Self.unreachable)), machine) }
            chunk.call = other.pieces.add((machine.number, machine.incarnation, chunk.call))
            give(to: other) { other.input.turn.snapshotChunks.append(chunk) }
        case .survey(let id, let endpoint, let configuration):
            guard let other = listener(at: endpoint, from: machine), other.process?.node.identity.member == id,
                other.volume.cluster == machine.volume.cluster
            else { return }
            let call = other.surveyors.add { [self, incarnation = machine.incarnation] in
                if case .holdings(let holdings) = $0, machine.incarnation == incarnation { hear(.surveyed(id, holdings), machine) }
            }
            give(to: other) { other.input.turn.fetches.append((call, .holdings(configuration))) }
        // Clients ask only leaders here, and `World` covers the other calls.
        case .forward(let call, _, _): hear(.forwarded(call, .failure(Self.unreachable)), machine)
        case .cancel, .answer, .endTransfer, .enrol: break
        }
    }
}
