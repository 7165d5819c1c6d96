public import Admission
public import Base

extension Loop {
    /// Calls `work` when a turn has time for it. Clients take turns, so a client that asks for much at once mostly waits for itself.
    public func postpone(for flow: Flow, _ work: @escaping () -> Void) {
        mustBeCurrent()
        slice.add(to: .work, for: flow, work)
    }

    /// By how much to divide what one read may cost. It grows with the connections that wait, so that a round through them stays short.
    public var crowding: Int { slice.count == 0 ? 1 : max(1, (waitingReads + slice.count(in: .input)) / 32) }

    /// How long to work on one connection's input. Pause reading then, and add the rest to the slice's `input` lane.
    public var timePerRead: Interval { Interval(nanoseconds: TimeSlice.mostPerLane.nanoseconds / UInt64(crowding)) }

    var waitingReads: Int { slice.count(in: .greeting) + slice.count(in: .read) }

    /// Brings the next turn as soon as waiting work may run.
    func wakeForSlice() {
        guard slice.count > 0, !slice.isHeld else { return }
        let now = now
        guard !slice.hasWork(at: now) else { return wake() }
        guard !isStopping else { return }
        if restTimer == nil { restTimer = Timer(self) {} }
        restTimer?.start(after: slice.restsUntil - now)
    }
}
