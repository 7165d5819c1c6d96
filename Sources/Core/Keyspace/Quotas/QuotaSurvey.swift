import Base

/// A rule, and how much of it is used.
public struct QuotaUse: Equatable, Sendable {
    public var quota: PrefixQuota
    /// For a rule on each folder: the most keys, and the most bytes, of any folder.
    public var used: KeySize
    /// For such a rule: the fullest folders, in that order.
    public var folders: [FolderSize]
    /// The bytes in use when the rule was set.
    public var baseline = 0

    public init(_ quota: PrefixQuota, used: KeySize = KeySize(), folders: [FolderSize] = []) {
        (self.quota, self.used, self.folders) = (quota, used, folders)
    }
}

/// The rules with one version of the keys, to be measured on any thread. Without rules it holds no keys.
public struct QuotaSurvey: Sendable {
    private static let mostFolders = 5

    private let table: QuotaTable
    private let map: OrderedMap

    fileprivate init(_ contents: KeyspaceContents) {
        (table, map) = (contents.quotas, contents.quotas.isEmpty ? OrderedMap() : contents.map)
    }

    /// In order of prefixes. Visits every folder of a rule on each folder.
    public func measure() -> [QuotaUse] {
        table.rules.map { rule in
            var use = measure(rule.quota)
            use.baseline = rule.baseline
            return use
        }
    }

    private func measure(_ quota: PrefixQuota) -> QuotaUse {
        guard quota.isForEach else { return QuotaUse(quota, used: map.size(under: quota.prefix)) }
        var (fullest, used) = (LargestFolders(limit: Self.mostFolders), KeySize())
        map.forEachFolder(under: quota.prefix, { Folders.resourceLength(of: $0, below: quota.prefix.count) }) { name, isFolder, size in
            guard isFolder, case let name = Bytes(copying: name), table.inherits(name) else { return true }
            used = KeySize(keys: max(used.keys, size.keys), bytes: max(used.bytes, size.bytes))
            fullest.add(FolderSize(name: name, size: size), score: quota.fullness(of: size))
            return true
        }
        return QuotaUse(quota, used: used, folders: fullest.rows)
    }
}

extension Keyspace {
    public var quotaSurvey: QuotaSurvey { QuotaSurvey(contents) }
}

extension FrozenKeyspace {
    public var quotaSurvey: QuotaSurvey { QuotaSurvey(contents) }
}
