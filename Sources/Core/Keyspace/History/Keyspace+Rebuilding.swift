import Base

// Tells beforehand whether a command rebuilds too many old values for the event loop. Members hold different deltas, so the answer may
// choose a thread, but never a result.
extension Keyspace {
    public var rebuilds: RebuildMeter { contents.history.meter }

    /// Whether the command may rebuild more than `bytes` of old values. It examines a few thousand keys at most, and rebuilds none.
    public borrowing func mayRebuild(moreThan bytes: Int, for command: Command) -> Bool {
        guard contents.history.hasDeltas, command.readsPast else { return false }
        var looks = RangeQuery.mostLookedAt
        let cost = contents.rebuildCost(of: command.asOperation, &looks)
        // A single range may examine no more keys than this estimate did, and then fails before it rebuilds anything.
        if case .single(.range) = command { return looks >= 0 && cost > bytes }
        return looks < 0 || cost > bytes
    }

    /// The same for an entry. The most common writes are not decoded.
    borrowing func mayRebuild(moreThan bytes: Int, for entry: Entry) -> Bool {
        guard contents.history.hasDeltas, entry.kind == .command, !entry.isDelta else { return false }
        let isPlainSet = entry.data.withUnsafeBytes { PlainSet($0, version: entry.version) != nil }
        guard !isPlainSet, !Command.isPlainWrite(entry.data, version: entry.version) else { return false }
        guard let command = try? Command(decoding: entry.data, version: entry.version) else { return false }
        return mayRebuild(moreThan: bytes, for: command)
    }
}

extension FrozenKeyspace {
    public var rebuilds: RebuildMeter { contents.history.meter }
}

extension KeyspaceContents {
    /// An upper bound in bytes, unless `looks` is negative afterwards.
    fileprivate func rebuildCost(of operation: Operation, _ looks: inout Int) -> Int {
        switch operation {
        case .transact(let inner): inner.sum { rebuildCost(of: $0, &looks) }
        case .past(let revision, .get(let key)): rebuildCost(of: RangeQuery(.key(key), at: revision), &looks)
        case .range(let query): rebuildCost(of: query, &looks)
        default: 0
        }
    }

    private func rebuildCost(of query: RangeQuery, _ looks: inout Int) -> Int {
        let passes = (query.content == .values ? 1 : 0) + (query.sortsByValue ? 1 : 0)
        guard passes > 0, looks >= 0, (1..<max(revision, 1)).contains(query.revision), query.revision >= earliest else { return 0 }
        if let key = query.keys.only {
            looks -= 1
            return passes * (pastRecord(for: key, at: query.revision)?.deferred?.cost ?? 0)
        }
        var scan = KeyScan(query.keys, limit: query.scanLimit, at: query.revision)
        var cost = 0
        scan.next(in: self, maxKeys: .max, maxBytes: .max, &looks) { found in
            cost += found.deferred?.cost ?? 0
            return 0
        }
        if !scan.isFinished { looks = -1 }
        return passes * cost
    }
}
