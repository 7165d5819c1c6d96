import Base
import Keyspace

/// Sums keys by folder and keeps the largest rows. Keys arrive in byte order, so those of a folder are consecutive.
struct FolderSizes: Sendable {
    /// A folder, or a key that is in none.
    struct Row: Sendable {
        var name: Bytes
        var isFolder = true
        var keys = 0
        var bytes = 0

        fileprivate mutating func add(_ entry: KeyEntry) {
            keys += 1
            bytes += entry.key.count + entry.value.size
        }
    }

    private let limit: Int
    private var rows: [Row] = []
    private(set) var total: Row
    private(set) var rowCount = 0

    init(prefix: Bytes, limit: Int) { (total, self.limit) = (Row(name: prefix), limit) }

    var largest: [Row] { Array(rows.sorted { ($1.bytes, $0.name) < ($0.bytes, $1.name) }.prefix(limit)) }

    mutating func add(_ entry: KeyEntry) {
        // A slash directly after the prefix does not end a folder: `du app` lists the contents of `app/`.
        let slash = entry.key.withUnsafeBytes { $0.dropFirst(total.name.count + 1).firstIndex(of: UInt8(ascii: "/")) }
        let name = slash.map { entry.key[0..<$0 + 1] } ?? entry.key
        if rows.last?.name != name {
            if rows.count / 2 > limit { rows = largest }
            rows.append(Row(name: name.compacted(), isFolder: slash != nil))
            rowCount += 1
        }
        rows[rows.count - 1].add(entry)
        total.add(entry)
    }
}
