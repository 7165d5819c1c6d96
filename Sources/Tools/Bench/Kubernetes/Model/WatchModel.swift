import Base

/// Checks that one watcher sees every write once, in order, and with the right previous value.
@BenchActor
final class WatchModel {
    private let factory: ObjectFactory
    private let log: BenchLog
    /// Unseen writes by object, oldest first.
    private var expected: [Int: [ObjectWrite]] = [:]
    private(set) var backlog = 0
    /// The revision of the last event. Each write of the load has a revision of its own.
    private(set) var position: UInt64

    init(_ factory: ObjectFactory, after revision: UInt64, log: BenchLog) { (self.factory, position, self.log) = (factory, revision, log) }

    /// Whether the event of an acknowledged write is still to come.
    var isBehind: Bool { expected.values.contains { $0.contains { $0.outcome == .applied && $0.revisions.upperBound > position } } }

    func expect(_ write: ObjectWrite) {
        expected[write.number, default: []].append(write)
        backlog += 1
    }

    func forget(_ write: ObjectWrite) {
        guard var writes = expected.removeValue(forKey: write.number) else { return }
        if let place = writes.firstIndex(where: { $0 === write }) {
            writes.remove(at: place)
            backlog -= 1
        }
        if !writes.isEmpty { expected[write.number] = writes }
    }

    func observe(_ event: ChangesResponse.Event) {
        let (key, revision) = (event.object.key, event.object.revision)
        guard revision > position else { return log.mismatch(key, "watch event of revision \(revision) arrived after \(position)") }
        position = revision
        guard let number = factory.number(of: key) else { return log.mismatch(key, "watch event for a key that was never written") }
        while let write = expected[number]?.first, write.revisions.upperBound < revision {
            reportMissed(write)
            forget(write)
        }
        guard let write = expected[number]?.first, write.isDeletion == event.isDeletion, write.narrow(to: revision...revision) else {
            return log.mismatch(key, "watch event of revision \(revision) matches no write")
        }
        forget(write)
        if let problem = factory.difference(of: event.isDeletion ? nil : event.object, from: write.state(at: revision), number: number) {
            log.mismatch(key, "watch event: \(problem)")
        } else if let problem = factory.difference(of: event.previous, from: write.before, number: number) {
            log.mismatch(key, "previous value in the watch event of revision \(revision): \(problem)")
        }
        log.recordWatchEvent(sentAt: write.sentAt)
    }

    /// Continues after a list at `revision`, because the events before it were compacted.
    func skip(through revision: UInt64) {
        for write in unseen where write.isVisible(at: revision) == true {
            if write.revisions.upperBound <= position { reportMissed(write) } else { log.checks.skippedEvents += 1 }
            forget(write)
        }
        position = revision
    }

    func finish() { for write in unseen { reportMissed(write) } }

    private var unseen: [ObjectWrite] { Array(expected.values.joined()) }

    private func reportMissed(_ write: ObjectWrite) {
        log.mismatch(factory.key(write.number), "a watcher missed the write of revision \(write.revisions.upperBound)")
    }
}
