public import Base
import DequeModule

extension Loop {
    /// How long one turn works on what was postponed.
    public static let postponedTime = Interval.milliseconds(2)

    /// Calls `work` when there is time for it, after all that was postponed before: a little of it is done in each turn. So clients
    /// wait for each other, however much they ask for at once, and nobody waits for them all.
    public func postpone(_ work: @escaping () -> Void) {
        mustBeCurrent()
        postponed.append(work)
    }

    func doPostponed() {
        guard !postponed.isEmpty else { return }
        let end = now + Self.postponedTime
        repeat { postponed.popFirst()?() } while !postponed.isEmpty && now < end
    }
}
