import Base
import Disk
import EventLoop
import LogFormat
import Logging
import MemberFiles
import Node
import Replica
import Storage

/// Looks after the parts of a running member's data directory that exist for other programs: the guard and the copy floor.
final class DirectoryKeeper {
    private static let retryPause = Interval.seconds(60)

    private let directory: DataDirectory
    private let engine: Engine
    private let loop: Loop
    private let log: Logger
    private var floor: CopyFloor?
    private var guardsAt: Instant
    private var isGuarding = false

    init(_ directory: DataDirectory, _ engine: Engine, on loop: Loop, log: Logger) {
        (self.directory, self.engine, self.loop, self.log) = (directory, engine, loop, log)
        guardsAt = directory.awaitsGuard ? .zero : .never
        do { floor = try CopyFloor(in: directory.files, at: engine.node.durableSequence, watching: directory.copiedFolders) } catch {
            log.warning("copies of \(directory.path) may fail while this member runs: \(error). Check the disk and the fs.inotify limits")
        }
    }

    var isBusy: Bool { isGuarding || floor?.isWriting == true }

    func raiseCopyFloor() { floor?.raise(to: engine.node.durableSequence, on: loop) }

    /// The member stops before its disk has all committed entries.
    func noteShortLog() {
        let committed = engine.node.replica.logEnds.committed
        log.error(
            "stopping before the slow disk has all committed entries. The other members have them: do not restore a cluster from this directory",
            metadata: ["durable": "\(engine.node.replica.durableIndex)", "committed": "\(committed)"])
        _ = loop.work { [path = directory.files.executor.path] in
            ShortLog.record(committed, in: path)
        } then: {
        }
    }

    /// Guards a flat directory once the upgrade is finalized.
    func guardIfDue() {
        guard guardsAt != .never, engine.node.replica.featureLevel >= .guardedDirectories, !isGuarding, loop.now >= guardsAt else { return }
        isGuarding = loop.work { [directory, log] in
            Result { try directory.finalize(log: log) }
        } then: { [self] result in
            (isGuarding, guardsAt) = (false, .never)
            guard case .failure(let error) = result else { return }
            log.error("cannot guard \(directory.path) against etcd, and will try again: \(error)")
            guardsAt = loop.now + Self.retryPause
        }
    }
}
