import Base

/// Judges planned writes by the rules that members apply, for tools that must know before they write.
package struct QuotaRehearsal: Sendable {
    package typealias Write = (key: Bytes, growth: KeySize)

    private let table: QuotaTable
    private let level: FeatureLevel
    /// Of each prefix that a rule limits. The caller adds those of folders; one that is missing counts as empty.
    package var sizes: [Bytes: KeySize] = [:]

    package init(_ uses: [QuotaUse], at level: FeatureLevel) {
        (table, self.level) = (QuotaTable(uses), level)
        for use in uses where !use.quota.isForEach { sizes[use.quota.prefix] = use.used }
    }

    package func limitedPrefixes(of key: Bytes) -> [Bytes] { table.scopes(of: key, at: level).map(\.prefix) }

    /// Counts the writes of one transaction, unless a quota refuses it.
    package mutating func apply(_ writes: [Write]) -> QuotaExcess? {
        var (order, growth) = ([QuotaTable.Scope](), [QuotaTable.Scope: KeySize]())
        for write in writes {
            for scope in table.scopes(of: write.key, at: level)
            where growth.updateValue(growth[scope, default: KeySize()] + write.growth, forKey: scope) == nil {
                order.append(scope)
            }
        }
        let results = order.map { (scope: $0, size: sizes[$0.prefix, default: KeySize()] + growth[$0, default: KeySize()]) }
        for (scope, size) in results {
            if let excess = table.rules[scope.rule].excess(of: size, grownBy: growth[scope, default: KeySize()], under: scope.prefix) {
                return excess
            }
        }
        for (scope, size) in results { sizes[scope.prefix] = size }
        return nil
    }
}
