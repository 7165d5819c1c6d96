import Base
import Keyspace
import Node
import Replica

// The ailment `distance`.
extension World {
    /// No simulated sync of a healthy disk takes longer.
    private static let longestSync = Interval.microseconds(400)

    func placeFarApart(leader: Machine) {
        let delay = Interval.milliseconds(20 + networkDice.next(below: 56))
        setAllDelays(to: delay)
        for writer in 0..<2 + networkDice.next(below: 7) {
            later(.milliseconds(500 + networkDice.next(below: 200))) { [unowned self] in
                keepWriting(Bytes(utf8: "p\(writer)"), at: leader, roundTrip: delay * 2)
            }
        }
    }

    func setAllDelays(to delay: Interval) {
        for from in members {
            for to in members where to !== from { wires[wire(from: from.number, to: to.number)].latency = delay.nanoseconds }
        }
    }

    private func keepWriting(_ key: Bytes, at leader: Machine, roundTrip: Interval) {
        guard !isCalm else { return }
        let began = now
        let limit = roundTrip + roundTrip / 4 + Self.longestSync * 4
        let write = Request.Body.write(Command.single(.set(key: key, value: .data("v"))).encode(), session: 0, sequence: 0)
        let waiter = Waiter.closure { [unowned self] _ in
            let took = Interval(nanoseconds: now - began)
            if took > limit {
                report("latency", leader, "needs \(took.milliseconds) ms for a write, with round trips of \(roundTrip.milliseconds) ms")
            }
            later(.microseconds(networkDice.next(below: 20_000))) { [unowned self] in keepWriting(key, at: leader, roundTrip: roundTrip) }
        }
        ask(leader, write, for: waiter)
    }
}
