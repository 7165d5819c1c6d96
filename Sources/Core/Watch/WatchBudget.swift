import Keyspace

/// The work that watchers may cause in one step.
struct WatchBudget {
    private(set) var looks: Int
    private(set) var bytes: Int

    init(_ limits: WatchLimits) {
        looks = limits.looksPerTurn
        bytes = limits.bytesPerTurn
    }

    var isLeft: Bool { looks > 0 && bytes > 0 }

    mutating func spend(looks: Int = 0, bytes: Int = 0) {
        self.looks -= looks
        self.bytes -= bytes
    }

    /// Completes a change that a watcher takes. Rebuilding a byte takes about a quarter of the time of encoding and sending one.
    mutating func complete(_ change: inout KeyChange, for form: WatchRequest.Form, _ meter: RebuildMeter) {
        let rebuilt = form.complete(&change)
        guard rebuilt > 0 else { return }
        meter.charge(rebuilt)
        bytes -= rebuilt / 4
    }

    /// Moving a watcher into or out of a group takes about as long as looking at this many changes.
    mutating func spendOnMove() { looks -= 20 }
}
