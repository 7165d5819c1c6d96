import Base

/// An entry that would hold the event loop for too long, such as the deletion of a million keys (docs/internals/decisions/keyspace.md).
/// Another thread applies it to a copy of the keyspace, which then replaces the original.
///
/// Only one thread at a time uses it. The original may be read meanwhile, but must not apply entries: both share the history's memory.
public final class LongEntry: @unchecked Sendable {
    public let entry: Entry
    private let wantsResult: Bool
    private var keyspace = Keyspace()
    private var result: Result<Outcome, Keyspace.Unapplicable>?

    /// From `FeatureLevel.quotas` on, a command with this allowance is long, and has higher ceilings.
    public static let allowance = 1 << 30

    public init(_ entry: Entry, on original: borrowing Keyspace, wantsResult: Bool) {
        (self.entry, self.wantsResult) = (entry, wantsResult)
        keyspace.contents = original.contents
        keyspace.digested = original.digested
        keyspace.notesReplacements = false
    }

    /// Blocks until the entry is applied.
    public func run() {
        do { result = .success(try keyspace.apply(entry, wantsResult: wantsResult)) } catch { result = .failure(error) }
    }

    /// Swaps the result of `run` with the original.
    public func commit(to original: inout Keyspace) throws(Keyspace.Unapplicable) -> Outcome {
        guard let outcome = try result.take()?.get() else { preconditionFailure("a long entry is committed once, after it has run") }
        swap(&original, &keyspace)
        return outcome
    }

    /// Hands over the version that is no longer needed, so that another thread can free it.
    public func release() -> FrozenKeyspace {
        defer { keyspace = Keyspace() }
        return keyspace.frozen()
    }
}

extension Keyspace {
    /// Whether the next entry should run as a `LongEntry`. The result is the same either way, so members need not agree on this.
    /// `leasedKeys`: how many keys of leases the event loop may delete at once. `rebuiltBytes`: how much of old values it may rebuild.
    public borrowing func isLong(_ entry: Entry, leasedKeys: Int, rebuiltBytes: Int = .max) -> Bool {
        if mayRebuild(moreThan: rebuiltBytes, for: entry) { return true }
        guard contents.featureLevel >= .quotas else { return false }
        do throws(Command.Failure) {
            switch entry.kind {
            case .command where Command.hasAllowance(version: entry.version):
                return try Command.unfold(entry.data, version: entry.version).allowance == LongEntry.allowance
            case .lease:
                let ids = try LeaseChange(decoding: entry.data, version: entry.version).ended
                return ids.reduce(0) { $0 + contents.leases.keyCount(of: $1) } > leasedKeys
            case .mirror where entry.version > 1: return try MirrorBatch(decoding: entry.data, version: entry.version).isBulk
            default: return false
            }
        } catch {
            // Applying it reports the error.
            return false
        }
    }

    /// Roughly how many keys a long entry will delete. O(log n) for each range.
    public borrowing func keysDeleted(by entry: Entry) -> Int {
        switch entry.kind {
        case .command:
            let command = try? Command(decoding: entry.data, version: entry.version)
            return command.map { keys(seenBy: $0, most: count * KeyRange.workPerDeleted) / KeyRange.workPerDeleted } ?? 0
        case .lease:
            let ids = (try? LeaseChange(decoding: entry.data, version: entry.version).ended) ?? []
            return ids.reduce(0) { $0 + contents.leases.keyCount(of: $1) }
        default: return count
        }
    }
}
