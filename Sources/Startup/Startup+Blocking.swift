import Base
import Disk
import EventLoop
import LogFormat
import MemberFiles
import Server

extension Startup {
    /// Runs disk work on another thread, so that the loop answers probes, clients and signals. Until `holdsLoopUntil` the loop waits
    /// instead: the first clients of a short start are then served, not refused.
    ///
    /// `work` must not touch the actor's state.
    func offLoop<Value>(_ work: @escaping () throws -> Value) async throws(StartFailure) -> Value {
        let job = Handover(value: work)
        let task = ThreadTask(name: "start") { Handover(value: Result(catching: job.value)) }
        while true {
            if let result = task.wait(until: holdsLoopUntil)?.value { return try StartFailure.catching(result.get) }
            await pause()
        }
    }

    /// The same for work that reads the snapshot or the log.
    func reading<Value>(
        _ directory: RealDirectory, _ work: @escaping (ReadAheadDirectory) throws -> Value
    ) async throws(StartFailure) -> Value {
        progress.enter("reading the data directory")
        return try await offLoop { [progress] in
            try work(
                ReadAheadDirectory(directory) { file, done, total in
                    let phase = if case .snapshot = file { "loading the snapshot" } else { "replaying the log" }
                    progress.enter(phase, bytes: done, of: total)
                })
        }
    }
}

/// A value that one thread stops using before the next begins.
private struct Handover<Value>: @unchecked Sendable {
    let value: Value
}
