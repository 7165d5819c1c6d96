import Base

/// Streams a bbolt file. The file's first page names its last, so the records are read twice: to count the pages, then to write them.
struct BoltWriter {
    /// Bytes that `next` has yet to return; 0 while the pages are being counted.
    private(set) var bytesLeft = 0

    private let buckets: [BoltBucket]
    private let pieceBytes: Int
    private var pass: Pass

    /// How many pages one call of `next` counts.
    private static let pagesPerStep: UInt64 = 1024

    init(_ buckets: [BoltBucket], pieceBytes: Int) {
        self.buckets = buckets.sorted { $0.name < $1.name }
        self.pieceBytes = pieceBytes
        pass = Pass(buckets: self.buckets[...], pages: BoltPages(total: nil))
    }

    /// The next piece of the file: empty while the pages are being counted, and nil at the end.
    mutating func next() -> Bytes? {
        guard pass.pages.keepsBytes else {
            count()
            return Bytes()
        }
        while pass.root == nil, pass.pages.queuedBytes < pieceBytes { pass.step() }
        guard pass.pages.queuedBytes > 0 else { return nil }
        let piece = pass.pages.take(pieceBytes)
        bytesLeft -= piece.count
        return piece
    }

    private mutating func count() {
        let end = pass.pages.count + Self.pagesPerStep
        while pass.root == nil, pass.pages.count < end { pass.step() }
        guard let root = pass.root else { return }
        bytesLeft = Int(pass.pages.count) * BoltFormat.pageBytes
        pass = Pass(buckets: buckets[...], pages: BoltPages(total: pass.pages.count, root: root))
    }
}

/// One reading of all buckets.
private struct Pass {
    var buckets: ArraySlice<BoltBucket>
    var pages: BoltPages
    /// Of the first bucket.
    var records: AnyIterator<BoltRecord>?
    var tree = BoltTree()
    var directory = BoltTree(holdsBuckets: true)
    /// Known at the end.
    var root: UInt64?

    mutating func step() {
        if let record = records?.next() { return tree.add(record, to: &pages) }
        if records != nil {
            // The bucket's root page and its sequence number.
            var header = ByteWriter()
            header.write(tree.finish(&pages))
            header.write(UInt64(0))
            directory.add(BoltRecord(buckets.removeFirst().name, header.finish()), to: &pages)
            tree = BoltTree()
        }
        records = buckets.first?.records.makeIterator()
        if records == nil { root = directory.finish(&pages) }
    }
}
