import Base

/// The quotas of prefixes.
struct QuotaTable: Equatable, Sendable {
    struct Rule: Equatable, Sendable {
        var quota: PrefixQuota
        /// The bytes of its prefix, or of its largest folder, when it was set. An operator may set a quota far below that.
        var baseline: Int
        /// The place of the rule with the longest prefix of this one's.
        fileprivate var parent: Int?

        init(_ quota: PrefixQuota, baseline: Int) { (self.quota, self.baseline) = (quota, baseline) }
    }

    /// The keys that one rule limits together.
    struct Scope: Hashable {
        let rule: Int
        let prefix: Bytes
    }

    /// A folder's own rule replaces an inherited one only in the kinds of limit that it sets.
    enum Kind {
        case size, rate

        fileprivate func isSet(in quota: PrefixQuota) -> Bool { self == .size ? quota.limitsSize : quota.requests != nil }
    }

    /// Nodes and API servers stop working without their leases, so only a rule that names these folders limits them.
    private static let exemptFolders: [Bytes] = ["/registry/leases/", "/registry/masterleases/"]

    /// Invariant: prefixes ascend.
    private(set) var rules: [Rule] = []
    private(set) var hasRates = false

    init() {}

    init(_ uses: [QuotaUse]) {
        rules = uses.map { Rule($0.quota, baseline: $0.baseline) }.sorted { $0.quota.prefix < $1.quota.prefix }
        link()
    }

    var isEmpty: Bool { rules.isEmpty }

    subscript(prefix: Bytes) -> Rule? {
        get { last(upTo: prefix).flatMap { rules[$0].quota.prefix == prefix ? rules[$0] : nil } }
        set {
            rules.removeAll { $0.quota.prefix == prefix }
            if let newValue { rules.insert(newValue, at: (last(upTo: prefix) ?? -1) + 1) }
            link()
        }
    }

    /// O(log rules + nested rules).
    func scopes(of key: Bytes, _ kind: Kind = .size, at level: FeatureLevel) -> [Scope] {
        var (scopes, next) = ([Scope](), innermost(containing: key, from: last(upTo: key)))
        // A rule names a folder with or without the last slash.
        let shortest = next != nil && level >= .prefixRates ? Self.exemptFolder(of: key).map { $0.count - 1 } ?? 0 : 0
        while let place = next, rules[place].quota.prefix.count >= shortest {
            let quota = rules[place].quota
            next = rules[place].parent
            guard kind.isSet(in: quota) else { continue }
            if !quota.isForEach {
                scopes.append(Scope(rule: place, prefix: quota.prefix))
            } else if let end = key.withUnsafeBytes({ Folders.resourceLength(of: $0, below: quota.prefix.count) }),
                inherits(key[0..<end], kind)
            {
                scopes.append(Scope(rule: place, prefix: key[0..<end]))
            }
        }
        return scopes
    }

    /// Whether a rule for each folder applies to this one.
    func inherits(_ folder: Bytes, _ kind: Kind = .size) -> Bool {
        (self[folder].map { $0.quota.isForEach || !kind.isSet(in: $0.quota) } ?? true) && !Self.exemptFolders.contains(folder)
    }

    static func exemptFolder(of key: Bytes) -> Bytes? { exemptFolders.first { key.hasPrefix($0) } }

    private func last(upTo key: Bytes) -> Int? {
        var (low, high) = (0, rules.count)
        while low < high {
            let middle = (low + high) / 2
            if rules[middle].quota.prefix <= key { low = middle + 1 } else { high = middle }
        }
        return low > 0 ? low - 1 : nil
    }

    private func innermost(containing key: Bytes, from start: Int?) -> Int? {
        var place = start
        while let current = place, !key.hasPrefix(rules[current].quota.prefix) { place = rules[current].parent }
        return place
    }

    private mutating func link() {
        hasRates = rules.contains { $0.quota.requests != nil }
        for place in rules.indices {
            rules[place].parent = innermost(containing: rules[place].quota.prefix, from: place > 0 ? place - 1 : nil)
        }
    }

    // MARK: In a snapshot

    func encode(into writer: inout ByteWriter) {
        writer.writeVarint(UInt64(rules.count))
        for rule in rules {
            writer.writeCounted(rule.quota.encode(headroom: 0))
            writer.writeVarint(UInt64(rule.baseline))
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        for _ in 0..<(try fields.number()) {
            let (quota, baseline) = (try PrefixQuota(decoding: try fields.counted()), try fields.number())
            guard rules.count < PrefixQuota.mostRules, baseline <= StoreSettings.mostQuota, !quota.isRemoval,
                rules.last.map({ $0.quota.prefix < quota.prefix }) ?? true
            else { throw .tooLong(at: fields.offset) }
            rules.append(Rule(quota, baseline: Int(baseline)))
        }
        link()
    }
}

extension QuotaTable.Rule {
    // Kubernetes marks an object that has finalizers before it deletes it, which makes it larger. So small updates have room beyond
    // the limit. Other values need another feature level.
    private static let smallUpdateBytes = 4 << 10
    private static let roomPerKey = 256

    /// `size` includes `growth`.
    func excess(of size: KeySize, grownBy growth: KeySize, under prefix: Bytes) -> QuotaExcess? {
        if let most = quota.keys, growth.keys > 0, size.keys > most {
            return QuotaExcess(prefix: prefix.compacted(), limit: UInt64(most), isOfKeys: true)
        }
        guard let most = quota.bytes, growth.bytes > 0, size.bytes > most else { return nil }
        let base = max(most, baseline)
        if growth.keys <= 0, growth.bytes <= Self.smallUpdateBytes, size.bytes <= base + max(base / 10, size.keys * Self.roomPerKey) {
            return nil
        }
        return QuotaExcess(prefix: prefix.compacted(), limit: UInt64(most), isOfKeys: false)
    }
}
