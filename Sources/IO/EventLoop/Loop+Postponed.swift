public import Base

extension Loop {
    /// How long one turn works on what was postponed.
    public static let postponedTime = Interval.milliseconds(2)

    /// Calls `work` when there is time for it: each turn does a little of what was postponed. Clients take turns, so a client that asks
    /// for much at once mostly waits for itself.
    public func postpone(for client: some Hashable, _ work: @escaping () -> Void) {
        mustBeCurrent()
        postponed.append(work, to: client.hashValue)
    }

    func doPostponed() {
        guard !postponed.isEmpty else { return }
        let end = now + Self.postponedTime
        repeat { postponed.popFirst()?() } while !postponed.isEmpty && now < end
    }
}
