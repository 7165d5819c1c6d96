import Base
import Keyspace
import Node
import Replica

import enum Keyspace.Operation

// A client that fills the store to its quota and deletes its keys at once, and the thread that applies such deletions.
extension World {
    func actInBulk() {
        let member = members[anyone(&sideDice) - 1]
        guard member.isUp, let level = member.process?.node.replica.featureLevel else { return }
        let body: Request.Body
        if level < .quotas {
            body = .finalizeUpgrade
        } else if isCalm || sideDice.next(below: 10) == 0 {
            let deletion = Command.single(.deleteRange(.prefix("b"), wantsBefore: false))
            body = Request.Body.write(deletion.encode(), session: 0, sequence: 0).allowing(LongEntry.allowance)
        } else {
            let sets = (0..<12).map { _ in Operation.set(key: Bytes(utf8: "b\(sideDice.next(below: 10_000))"), value: .data("v")) }
            body = .write(Command.transaction(Transaction(sets)).encode(), session: 0, sequence: 0)
        }
        ask(member, body, for: .nobody, until: member.clock.instant(at: now) + .seconds(1))
    }

    /// The work is done first and reported later, so the member reads its own version beside the finished copy.
    func beginLongEntry(of member: SimulatedMember) {
        guard let long = member.effects.group.longEntry else { return }
        long.run()
        let duration = member.dice.next(below: long.entry.kind == .command ? 300_000_000 : 10_000_000)
        queue.add(.longEntry, at: now + duration, member: member.number, incarnation: member.incarnation)
    }

    func endLongEntry(_ member: SimulatedMember) {
        member.input.turn.hasLongEntryRun = true
        wake(member)
    }
}
