import Disk
import EventLoop
import Keyspace
import Node
import Replica
import Storage

/// The threads that work for the node. Their results are input of a later turn.
final class Threads {
    let disk: DiskRunner
    private let loop: Loop
    private let engine: Engine
    private let encoder: WorkerThread<SnapshotWork, SnapshotWork.Done>
    /// Started with the first long entry.
    private lazy var applier = WorkerThread<LongEntry, Void>(
        loop, name: "long-entries", capacity: 1, work: { $0.run() }, onOutcomes: { [engine] _ in engine.input.turn.hasLongEntryRun = true })

    init(_ loop: Loop, _ engine: Engine, _ directory: RealDirectory) {
        (self.loop, self.engine) = (loop, engine)
        disk = DiskRunner(loop, directory: directory) { engine.input.completions.append($0) }
        encoder = WorkerThread(
            loop, name: "snapshot", urgency: .background, capacity: 2, work: { $0.run() },
            onOutcomes: { engine.input.turn.snapshotWork = $0.last })
    }

    func takeWork(from effects: inout ReplicaEffects) {
        if case .some = effects.snapshotWork {
            // What a piece of work is the last to hold of the frozen version is freed on the thread, not on the loop.
            let taken = encoder.submit(taking: &effects.snapshotWork)
            precondition(taken, "the replica hands out one piece of work at a time")
        }
        if let long = effects.longEntry {
            let taken = applier.submit(long)
            precondition(taken, "the replica hands out one long entry at a time")
        }
        if case .some = effects.released, let released = effects.released.take() { loop.letGo(of: released) }
        if effects.abandonedStore != nil { loop.letGo(of: effects.abandonedStore.take()) }
    }

    func stop() {
        encoder.stop()
        disk.stop()
    }
}
