import Base
import Keyspace

/// Sums keys by folder, for members of releases that cannot do it themselves. Keys arrive in byte order.
struct FolderSizes: Sendable {
    private let prefix: Bytes
    private var largest: LargestFolders
    private var open: FolderSize?
    private(set) var total = KeySize()

    init(prefix: Bytes, limit: Int) { (self.prefix, largest) = (prefix, LargestFolders(limit: limit)) }

    mutating func add(_ entry: KeyEntry) {
        let end = entry.key.withUnsafeBytes { Folders.length(of: $0, below: prefix.count) }
        let (name, size) = (entry.key[0..<(end ?? entry.key.count)], KeySize(keys: 1, bytes: entry.key.count + entry.value.size))
        if open?.name != name { close() }
        open = FolderSize(name: open?.name ?? name.compacted(), isFolder: end != nil, size: (open?.size ?? KeySize()) + size)
        total = total + size
    }

    mutating func finish(at revision: UInt64) -> FolderReport {
        close()
        return FolderReport(rows: largest.rows, rowCount: largest.count, total: total, revision: revision)
    }

    private mutating func close() { if let row = open.take() { largest.add(row, score: Double(row.size.bytes)) } }
}
