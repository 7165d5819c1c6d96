import Base

extension KeyspaceContents {
    /// Setting a rule looks at this many folders, and takes the others for one.
    private static let mostFoldersMeasured = 5_000
    /// Of finding a prefix's size, in the unit of `Keyspace.work`.
    private static let workOfMeasuring = 30

    mutating func apply(_ quota: PrefixQuota) -> Outcome {
        guard quota.isRemoval || quotas[quota.prefix] != nil || quotas.rules.count < PrefixQuota.mostRules else {
            return Outcome(revision: revision, result: .failed(OperationFailure(operation: 0, reason: .tooManyQuotas)))
        }
        var (rest, largest, folders) = (map.size(under: quota.prefix).bytes, 0, 0)
        if quota.isForEach {
            map.forEachFolder(under: quota.prefix, { Folders.resourceLength(of: $0, below: quota.prefix.count) }) { _, _, size in
                (rest, largest, folders) = (rest - size.bytes, max(largest, size.bytes), folders + 1)
                return folders < Self.mostFoldersMeasured
            }
        }
        work += folders * Self.workOfMeasuring + quotas.rules.count
        quotas[quota.prefix] = quota.isRemoval ? nil : QuotaTable.Rule(quota, baseline: max(largest, rest))
        return Outcome(revision: revision, result: .none)
    }

    /// Fails a command whose net effect grows a prefix beyond its quota. `changes` are in the map.
    mutating func checkPrefixQuotas(after changes: [Change]) throws(OperationFailure) {
        var (order, growth) = ([QuotaTable.Scope](), [QuotaTable.Scope: KeySize]())
        // For each key that is still there or may have changed twice: whether its first change is yet to be counted.
        var isUncounted: [Bytes: Bool] = [:]
        for change in changes where change.run == nil && isUncounted.updateValue(true, forKey: change.key) == nil {
            guard let record = map.record(for: change.key) else { continue }
            for scope in quotas.scopes(of: change.key, at: featureLevel) {
                if growth.updateValue(growth[scope, default: KeySize()] + KeySize(record), forKey: scope) == nil { order.append(scope) }
            }
        }
        guard !order.isEmpty else { return }
        changes.forEachKey { change in
            guard isUncounted[change.key] != false else { return }
            isUncounted[change.key]? = false
            for scope in quotas.scopes(of: change.key, at: featureLevel) {
                growth[scope] = growth[scope].map { $0 - KeySize(change.previous) }
            }
        }
        for scope in order {
            guard let growth = growth[scope], growth.keys > 0 || growth.bytes > 0 else { continue }
            work += Self.workOfMeasuring
            if let excess = quotas.rules[scope.rule].excess(of: map.size(under: scope.prefix), grownBy: growth, under: scope.prefix) {
                throw OperationFailure(operation: 0, reason: .overPrefixQuota(excess))
            }
        }
    }
}

extension Keyspace {
    /// Keeps the retries of a runaway writer out of the log. It judges only a write of one key, by the entries applied so far.
    public borrowing func quotaRefusal(ofEncoded command: Bytes, version: UInt64) -> Failure? {
        guard !contents.quotas.isEmpty, let set = command.withUnsafeBytes({ PlainSet($0, version: version) }) else { return nil }
        let key = command[set.key]
        let growth = KeySize(keys: 1, bytes: key.count + set.data.count) - KeySize(contents.map.record(for: key))
        guard growth.bytes > 0 else { return nil }
        if let condition = set.condition, !KeyspaceContents.holds(command[condition], for: contents.map.record(for: key)) { return nil }
        for scope in contents.quotas.scopes(of: key, at: contents.featureLevel) {
            let size = contents.map.size(under: scope.prefix) + growth
            if let excess = contents.quotas.rules[scope.rule].excess(of: size, grownBy: growth, under: scope.prefix) {
                return excess.failure
            }
        }
        return nil
    }

    /// For a planted bug.
    package mutating func applyWithoutQuotas(_ entry: Entry, wantsResult: Bool) throws(Unapplicable) -> Outcome {
        let quotas = exchange(&contents.quotas, with: QuotaTable())
        defer { contents.quotas = quotas }
        return try apply(entry, wantsResult: wantsResult)
    }
}
