import Base
import CUV

/// When, at the end of a turn, a handler runs: first those that work on what the turn gathered, then those
/// that send what the work brought forth.
public enum TurnPhase: Int, Sendable {
    case work
    case flush
}

/// A handler that runs at the end of each of a loop's turns, until it is cancelled.
public final class TurnEnd {
    let phase: TurnPhase
    var handler: (() -> Void)?

    init(phase: TurnPhase, handler: @escaping () -> Void) {
        self.phase = phase
        self.handler = handler
    }

    /// The handler is not called again.
    public func cancel() { handler = nil }
}

extension Loop {
    /// Calls `handler` once per turn, when all callbacks and jobs of the turn have run and before the loop
    /// blocks: the moment to do once what a turn's requests have in common, such as one write per connection.
    @discardableResult
    public func onTurnEnd(_ phase: TurnPhase = .flush, _ handler: @escaping () -> Void) -> TurnEnd {
        mustBeCurrent()
        let turnEnd = TurnEnd(phase: phase, handler: handler)
        let place = phase == .flush ? turnEnds.endIndex : turnEnds.firstIndex { $0.phase == .flush }
        turnEnds.insert(turnEnd, at: place ?? turnEnds.endIndex)
        return turnEnd
    }

    /// Called before the loop blocks. Whatever is queued from here on by this thread wakes it at once.
    func endTurn() {
        beginTurn()
        runJobs()
        slice.run { now }
        var cancelled = false
        // A handler may add another one. A span lends its element, which an array would retain.
        let present = turnEnds
        let span = present.span
        for place in span.indices {
            if let handler = span[place].handler { handler() } else { cancelled = true }
        }
        if cancelled { turnEnds.removeAll { $0.handler == nil } }
        wakeForSlice()
        if lock.locked({ !jobs.isEmpty && !isClosed }) { wake() }
        measureTurn()
    }

    /// Called before each handler.
    func beginTurn() { if turnStart == 0 { turnStart = uv_hrtime() } }

    private func measureTurn() {
        let time = Interval(nanoseconds: uv_hrtime() - exchange(&turnStart, with: 0))
        turnTimes.note(time)
        turnWork.note(turnOf: time)
    }
}
