import Base
import Keyspace
import Node
import Replica

import enum Keyspace.Operation

/// The keys under `q/` and their quotas, as plain lists.
struct QuotaModel {
    static let root: Bytes = "q/"
    static let folders: [Bytes] = ["q/a/", "q/b/"]

    private(set) var rules: [PrefixQuota] = []
    private var keys: [(key: Bytes, size: KeySize)] = []

    func size(under prefix: Bytes) -> KeySize { keys.reduce(KeySize()) { $1.key.hasPrefix(prefix) ? $0 + $1.size : $0 } }

    /// Follows an entry. Says how it broke a rule: no entry that adds keys may leave a prefix over a limit that it has moved towards.
    mutating func note(_ rule: PrefixQuota?, _ changes: ArraySlice<DigestedChange>) -> String? {
        if let rule { rules = rules.filter { $0.prefix != rule.prefix } + (rule.isRemoval ? [] : [rule]) }
        guard changes.contains(where: { $0.key.hasPrefix(Self.root) }) else { return nil }
        let before = self
        for change in changes { keys = keys.filter { $0.key != change.key } + [(change.key, change.size)] }
        for rule in rules {
            for prefix in rule.isForEach ? Self.folders.filter({ folder in !rules.contains { $0.prefix == folder } }) : [rule.prefix] {
                let (old, new) = (before.size(under: prefix), size(under: prefix))
                guard new.keys > old.keys, new.keys > rule.keys ?? .max || new.bytes > max(old.bytes, rule.bytes ?? .max) else { continue }
                return "grows \(prefix) to \(new.keys) keys and \(new.bytes) bytes, over its quota"
            }
        }
        return nil
    }
}

// An operator who changes quotas, and a client that writes against them.
extension World {
    func actOnQuotas(at member: Machine) {
        func draw(_ bound: Int) -> Int { Int(sideDice.next(below: UInt64(bound))) }
        func key() -> Bytes { Bytes(utf8: "\(QuotaModel.folders[draw(2)])\(draw(6))") }
        func set() -> Operation { .set(key: key(), value: .data(Bytes(repeatElement(7, count: draw(40))))) }
        func write(_ command: Command) -> Request.Body { .write(command.encode(), session: 0, sequence: 0) }
        let body: Request.Body
        switch draw(10) {
        case 0:
            let (bytes, keys) = (draw(3) > 0 ? draw(150) : nil, draw(3) > 0 ? draw(6) : nil)
            let prefix = draw(2) == 0 ? QuotaModel.root : QuotaModel.folders[0]
            var quota = PrefixQuota(prefix, bytes: bytes, keys: keys, isForEach: prefix == QuotaModel.root && draw(2) == 0)
            if let keys, keys > 3, member.process?.node.replica.featureLevel ?? 0 >= .prefixRates { quota.requests = keys }
            body = .setQuota(quota)
        case 1, 2: body = write(.single(.delete(key: key())))
        case 3: body = write(.transaction(Transaction([.deleteRange(.prefix(QuotaModel.folders[draw(2)]), wantsBefore: false), set()])))
        case 4, 5: body = write(.transaction(Transaction([set(), .delete(key: key()), set()])))
        default: body = write(.single(set()))
        }
        ask(member, body, for: .nobody, until: member.clock.instant(at: now) + .seconds(1))
        checkQuotaUse(of: member)
    }

    /// The tree's sums and the member's rules equal the model's.
    private func checkQuotaUse(of member: Machine) {
        guard let process = member.process, process.node.replica.appliedIndex.rawValue == oracle.digests.count else { return }
        let uses = process.node.replica.quotaSurvey.measure()
        guard uses.map(\.quota) == oracle.quotas.rules.sorted(by: { $0.prefix < $1.prefix }) else {
            return report("prefix-quota", member, "has other quotas than its entries set")
        }
        for row in uses.flatMap({ $0.quota.isForEach ? $0.folders : [FolderSize(name: $0.quota.prefix, size: $0.used)] })
        where row.size != oracle.quotas.size(under: row.name) {
            report("prefix-quota", member, "counts \(row.size) under \(row.name), not \(oracle.quotas.size(under: row.name))")
        }
    }
}
