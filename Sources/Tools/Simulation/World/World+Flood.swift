import Admission
import Base
import Keyspace
import Node
import Replica
import Watch

import enum Keyspace.Operation

// Runs a `Flood`. The checker `overload` judges the bystanders' service, in runs without faults.
extension World {
    private static let floodPause: UInt64 = 100_000_000
    private static let longestWatchSilence: UInt64 = 1_500_000_000
    /// A simulated turn takes no time, so the wait of a watch that catches up is measured in messages to others.
    private static let mostOvertakings = 50

    func beginFlood() {
        flood = Flood(member: anyone(&sideDice))
        queue.add(.bulk, at: 1_000_000_000)
    }

    /// The flooder goes first, so the bystanders find all queues full.
    func continueFlood() {
        guard let flood else { return }
        let member = members[flood.member - 1]
        guard !isCalm else { return endFlood(at: member) }
        queue.add(.bulk, at: now + Self.floodPause)
        if flood.round != nil { for target in members where target.process != nil { overload(target) } }
        guard member.process != nil else { return }
        guard let round = flood.round else { return ask(member, .grantLease(Flood.lease, ttlMs: 2_000), for: .bystander) }
        self.flood?.round = round + 1
        if round.isMultiple(of: 5) { ask(member, .lease(.keepAlive(Flood.lease)), for: .bystander, from: Flood.holder) }
        if round.isMultiple(of: 3) { ask(member, write([.set(key: Flood.key, value: .data("v"))]), for: .nobody, from: Flood.writer) }
        if round % 20 == 19, flood.overtakings == nil { beginLateWatches(at: member) }
        if round > 5, member.process?.node.replica.storeCounts.leases == 0 { complain(member, "has let a bystander's lease expire") }
        if now > flood.heardAt + Self.longestWatchSilence { complain(member, "has told a bystander's watch nothing for 1.5 s") }
    }

    private func overload(_ member: Machine) {
        func set() -> Operation { .set(key: Bytes(utf8: "b\(sideDice.next(below: 50))"), value: .data("v")) }
        let listing = Operation.keys(prefix: "b", startAfter: "", limit: 0)
        for _ in 0..<200 {
            var flow = Flood.flooder(sideDice.next(below: 100))
            let body: Request.Body
            switch sideDice.next(below: 16) {
            case 0: body = write((0..<12).map { _ in set() })
            case 1: body = write([.past(1, .get(key: "b0")), set()])
            case 2, 3: body = .read(.single(listing), .linearizable)
            case 4: body = .slot(.scan)
            case 5...7: (body, flow) = (.lease(.keepAlive(Flood.lease + 1)), Flood.flooder(0))
            default: body = write([set()])
            }
            ask(member, body, for: .flooder, until: member.clock.instant(at: now) + .seconds(2), from: flow)
        }
    }

    private func write(_ steps: [Operation]) -> Request.Body {
        .write((steps.count == 1 ? Command.single(steps[0]) : .transaction(Transaction(steps))).encode(), session: 0, sequence: 0)
    }

    private func beginLateWatches(at member: Machine) {
        flood?.overtakings = 0
        for id in Flood.flooderWatches {
            let keys: KeyRange = id.rawValue.isMultiple(of: 4) ? .prefix("b") : .key(Bytes(utf8: "b\(id.rawValue % 50)"))
            member.input.turn.watches.append(.begin(id, WatchRequest(keys), from: 2, WatchOptions(client: Flood.flooder(id.rawValue))))
        }
        member.input.turn.watches.append(
            .begin(Flood.lateWatch, WatchRequest(.key(Flood.key)), from: 2, WatchOptions(client: Flood.writer)))
    }

    /// A flood that overloaded nothing would prove nothing.
    private func endFlood(at member: Machine) {
        guard flood?.round ?? 0 > 20, let counts = member.process?.node.admission else { return }
        if [.liveness, .normal, .bulk].contains(where: { counts[$0].delayed == 0 }) || counts[.normal].refusals == 0 {
            complain(member, "was not overloaded")
        }
    }

    // MARK: What they hear

    /// The flooder cancels some of its requests while they wait.
    func abandonSome(of member: Machine) {
        for id in member.effects.queued {
            if case .flooder = member.calls[id.rawValue], sideDice.next(below: 20) == 0 { member.input.cancelled.append(id) }
        }
    }

    func give(_ answer: Answer, toFlooderAt member: Machine) {
        if case .granted = answer.result { member.input.released.append(answer.id) }
    }

    func give(_ result: Answer.Result, toBystanderAt member: Machine) {
        guard flood?.round == nil, case .outcome = result else { return }
        flood?.round = 0
        flood?.heardAt = now
        member.input.turn.watches.append(
            .begin(Flood.standingWatch, WatchRequest(.key(Flood.key)), from: 2, WatchOptions(client: Flood.writer)))
    }

    func hearInFlood(_ news: WatchNews, of member: Machine) {
        if news.watchers.contains(Flood.standingWatch), !news.changes.isEmpty { flood?.heardAt = now }
        guard let overtakings = flood?.overtakings else { return }
        if news.watchers.contains(Flood.lateWatch) {
            flood?.overtakings = nil
            member.input.turn.watches += (Flood.flooderWatches + [Flood.lateWatch]).map { .end($0) }
        } else if overtakings < Self.mostOvertakings {
            flood?.overtakings = overtakings + 1
        } else {
            complain(member, "lets a bystander's watch wait behind \(overtakings) messages to one other client")
        }
    }

    private func complain(_ member: Machine, _ what: String) {
        if plan.faults.isEmpty { report("overload", member, what) }
    }
}
