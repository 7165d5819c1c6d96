import Base
import LogFormat

/// The disk of a process with one group, for whoever writes to it where there is no node: a restore, a start, an inspection's test.
/// Never for several groups: the log would let go of segments that the others need.
public struct LoneStorage: ~Copyable {
    public var log: WriteAheadLog
    public var storage: Storage

    public init(_ recovered: borrowing Recovered, limits: StorageLimits = StorageLimits(), now: Instant = .zero) {
        precondition(recovered.groups.count == 1, "the disk belongs to several groups")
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
