import Base

/// The most that one command may do. The defaults keep a command short enough for the event loop.
struct Ceilings: Sendable {
    /// Keys that comparisons and ranges may look at.
    var looks = Condition.costCeiling
    var resultBytes = Outcome.resultCeiling
    /// The command runs on another thread, and may delete any number of keys.
    var isLong = false
    /// The command comes from the log, so every member must charge it the same. A read may take shortcuts.
    var isLogged = true
}

extension KeyspaceContents {
    /// Enough for `passes` scans of the whole store, and to return it once if that takes no more than a quarter of the quota.
    func longCeilings(passes: Int, mostBytes: Int) -> Ceilings {
        let size = usedBytes + history.cost
        let room = settings.quota > 0 ? settings.quota / 4 : Outcome.longResultCeiling
        let records = map.count + size / Keyspace.bytesPerWork
        return Ceilings(
            looks: Condition.costCeiling + passes * records, resultBytes: max(Outcome.resultCeiling, min(size, room, mostBytes)),
            isLong: true)
    }
}

extension FrozenKeyspace {
    /// Answers a read-only transaction that is too large for the event loop.
    public func readLong(_ command: Command) -> Outcome {
        var (contents, work) = (contents, 0)
        contents.ceilings = contents.longCeilings(passes: 8, mostBytes: 1 << 30)
        return contents.read(command, work: &work)
    }
}
