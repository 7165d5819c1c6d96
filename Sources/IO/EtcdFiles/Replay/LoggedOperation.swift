import Base
import Keyspace
import Wire

/// A request for keys in etcd's log, with the rules by which etcd applies it.
enum LoggedOperation {
    case range(KeyRange, revision: Int64)
    case put(Bytes, value: Bytes?, lease: UInt64?, readsPrevious: Bool)
    case delete(KeyRange, readsPrevious: Bool)
    case transaction(comparisons: [ProtoFields], success: [LoggedOperation], failure: [LoggedOperation])

    /// etcd's default limit on operations allows 128 levels.
    private static let maxDepth = 256

    init(put fields: ProtoFields) throws(EtcdFileError) {
        guard !fields.bytes(1).isEmpty else { throw .invalid("a put has no key") }
        self = .put(
            fields.bytes(1), value: fields.flag(5) ? nil : fields.bytes(2), lease: fields.flag(6) ? nil : fields.number(3),
            readsPrevious: fields.flag(4))
    }

    init(delete fields: ProtoFields) { self = .delete(fields.keys(1, end: 2), readsPrevious: fields.flag(3)) }

    /// `skipsReads`: the outermost reads cannot fail the transaction (`EtcdRelease`).
    init(transaction fields: ProtoFields, skipsReads: Bool, depth: Int = 0) throws(EtcdFileError) {
        guard depth < Self.maxDepth else { throw .invalid("transactions are nested more than \(Self.maxDepth) deep") }
        func branch(_ field: Int) throws(EtcdFileError) -> [LoggedOperation] {
            var operations: [LoggedOperation] = []
            for bytes in fields.repeated(field) {
                let choice = try ProtoFields(bytes)
                guard let kind = choice.all.last(where: { $0.field <= 4 })?.field else { continue }
                let body = try choice.message(kind)
                switch kind {
                case 1: if !skipsReads { operations.append(.range(body.keys(1, end: 2), revision: body.signed(4))) }
                case 2: operations.append(try LoggedOperation(put: body))
                case 3: operations.append(LoggedOperation(delete: body))
                default: operations.append(try LoggedOperation(transaction: body, skipsReads: false, depth: depth + 1))
                }
            }
            return operations
        }
        self = .transaction(comparisons: try fields.repeated(1).map(ProtoFields.init(_:)), success: try branch(2), failure: try branch(3))
    }

    /// Whether it has a put, which the NOSPACE alarm rejects. Earlier patch releases look only one level into a transaction.
    func needsSpace(levels: Int = .max) -> Bool {
        switch self {
        case .range, .delete: false
        case .put: true
        case .transaction(_, let success, let failure): levels > 0 && (success + failure).contains { $0.needsSpace(levels: levels - 1) }
        }
    }

    /// The rights that current releases of etcd demand.
    var rights: [Right] {
        switch self {
        case .range(let keys, _): return [.read(keys)]
        case .put(let key, _, let lease, let readsPrevious):
            return [.write(.key(key)), .writeLease(lease ?? 0)] + (readsPrevious ? [.read(.key(key))] : [])
        case .delete(let keys, let readsPrevious): return readsPrevious ? [.write(keys), .read(keys)] : [.write(keys)]
        case .transaction(let comparisons, let success, let failure):
            return comparisons.map { Right.read($0.keys(3, end: 64)) } + (success + failure).flatMap(\.rights)
        }
    }

    /// Earlier patch releases check neither nested transactions, nor the lease and previous value of a put in a transaction.
    var rightsInEveryRelease: [Right] {
        guard case .transaction(let comparisons, let success, let failure) = self else { return rights }
        var rights = comparisons.map { Right.read($0.keys(3, end: 64)) }
        for operation in success + failure {
            switch operation {
            case .put(let key, _, _, _): rights.append(.write(.key(key)))
            case .range, .delete: rights += operation.rights
            case .transaction: break
            }
        }
        return rights
    }

    /// Nil if the request fails. All comparisons and checks see the store as it was before the request.
    func writes(to keyspace: borrowing Keyspace, compacted: Int64) -> [ReplayedWrite]? {
        switch self {
        case .range(_, let revision):
            let newest = keyspace.revision
            return revision == 0 || revision >= compacted && revision <= newest ? [] : nil
        case .put(let key, let value, let lease, _):
            if value == nil || lease == nil, keyspace.entry(for: key) == nil { return nil }
            if let lease, lease != 0, keyspace.timeToLive(of: lease) == nil { return nil }
            return [.put(key, value: value, lease: lease)]
        case .delete(.span(let start, let end?), _) where end <= start: return []
        case .delete(let keys, _): return [.delete(keys)]
        case .transaction(let comparisons, let success, let failure):
            var writes: [ReplayedWrite] = []
            for operation in comparisons.allSatisfy({ Self.holds($0, in: keyspace) }) ? success : failure {
                guard let more = operation.writes(to: keyspace, compacted: compacted) else { return nil }
                writes += more
            }
            return writes
        }
    }

    private enum Target: UInt64 { case version, created, modified, value, lease }

    private static func holds(_ comparison: ProtoFields, in keyspace: borrowing Keyspace) -> Bool {
        let target = Target(rawValue: comparison.number(2))
        func order(_ number: UInt64?, _ field: Int) -> Int {
            let (found, wanted) = (Int64(bitPattern: number ?? 0), comparison.signed(field))
            return found < wanted ? -1 : found == wanted ? 0 : 1
        }
        func holds(for entry: KeyEntry?) -> Bool {
            let sign: Int
            switch target {
            case .version: sign = order(entry?.version, 4)
            case .created: sign = order(entry?.created, 5)
            case .modified: sign = order(entry?.modified, 6)
            case .lease: sign = order(entry?.lease, 8)
            case nil: sign = 0
            case .value:
                guard let entry else { return false }
                sign = Bytes.order(entry.value.forEtcd, comparison.bytes(7))
            }
            let relations = [sign == 0, sign > 0, sign < 0, sign != 0]
            return comparison.number(1) >= relations.count || relations[Int(comparison.number(1))]
        }
        var isEmpty = true
        let all = keyspace.allEntries(in: comparison.keys(3, end: 64)) {
            isEmpty = false
            return holds(for: $0)
        }
        return isEmpty ? holds(for: nil) : all
    }
}
