import Base
import LogFormat

/// A `Storage` with its log, for writing to a data directory without a node, as a restore or a start does.
public struct LoneStorage: ~Copyable {
    public var log: WriteAheadLog
    public var storage: Storage

    public init(_ recovered: borrowing Recovered, limits: StorageLimits = StorageLimits(), now: Instant = .zero) {
        log = WriteAheadLog(recovered, limits: limits, now: now)
        storage = Storage(recovered, on: log, limits: limits)
    }

    public mutating func nextOperations(now: Instant = .zero, into operations: inout [DiskOperation]) {
        log.startTurn(now: now)
        storage.gather(into: &log)
        log.nextOperations(into: &operations)
        storage.nextOperations(&log, into: &operations)
    }

    public mutating func completed(_ id: UInt64, _ result: DiskResult, now: Instant, into events: inout [StorageEvent]) {
        if !log.completed(id, result, now: now), !storage.completed(id, result, into: &events) {
            preconditionFailure("a completion of an operation that does not run")
        }
        storage.startTurn(log, into: &events)
    }

    /// Does all that there is to do, where nobody waits for anything else. Gives up when the disk is full.
    public mutating func settle(in directory: some DirectoryImage) throws(RecoveryFailure) {
        var operations: [DiskOperation] = []
        var events: [StorageEvent] = []
        repeat {
            operations.removeAll()
            nextOperations(into: &operations)
            for operation in operations {
                do { try directory.perform(operation.steps) } catch { throw .disk(error) }
                completed(operation.id, .done(reads: []), now: .zero, into: &events)
            }
        } while !operations.isEmpty
        for case .failed(.damaged(let damage)) in events { throw .damaged(damage) }
    }
}
