import Base

/// Numbers the pages of a new file, and queues their bytes.
struct BoltPages {
    private(set) var count: UInt64 = 0
    private(set) var queuedBytes = 0
    /// False when only the size of the file is wanted.
    let keepsBytes: Bool
    private var queue: ArraySlice<Bytes> = []

    private static let zeros = Bytes(repeatElement(0, count: BoltFormat.pageBytes))
    /// Longer suffixes are queued by reference.
    private static let mostCopied = 1024

    /// Starts with the two meta pages and an empty free list. Without the `total` number of pages, it only counts them.
    init(total: UInt64?, root: UInt64 = 0) {
        keepsBytes = total != nil
        var meta = ByteWriter()
        for transaction: UInt64 in 0...1 {
            meta.removeAll()
            for field in [BoltFormat.magic, BoltFormat.version, UInt32(BoltFormat.pageBytes), 0] { meta.write(field) }
            let (sequence, freeList): (UInt64, UInt64) = (0, 2)
            for field in [root, sequence, freeList, total ?? 0, transaction] { meta.write(field) }
            meta.write(meta.withUnsafeBytes(BoltFormat.checksum))
            add(BoltFormat.meta, []) { page in meta.withUnsafeBytes { page.write($0) } }
        }
        add(BoltFormat.freeList, []) { _ in }
    }

    /// Returns the page's number.
    mutating func addLeaf(_ records: [BoltRecord], holdsBuckets: Bool) -> UInt64 {
        add(BoltFormat.leaf, records) { page in
            var distance = records.count * BoltFormat.elementBytes
            for record in records {
                page.write(UInt32(holdsBuckets ? 1 : 0))
                page.write(UInt32(distance))
                page.write(UInt32(record.key.count))
                page.write(UInt32(record.value.count + record.suffix.count))
                distance += record.size - 2 * BoltFormat.elementBytes
            }
        }
    }

    mutating func addBranch(_ children: [(key: Bytes, page: UInt64)]) -> UInt64 {
        add(BoltFormat.branch, children.map { BoltRecord($0.key, Bytes()) }) { page in
            var distance = children.count * BoltFormat.elementBytes
            for child in children {
                page.write(UInt32(distance))
                page.write(UInt32(child.key.count))
                page.write(child.page)
                distance += child.key.count - BoltFormat.elementBytes
            }
        }
    }

    /// Removes up to `limit` bytes from the queue.
    mutating func take(_ limit: Int) -> Bytes {
        var writer = ByteWriter(capacity: min(limit, queuedBytes))
        while writer.count < limit, let part = queue.first {
            let length = min(part.count, limit - writer.count)
            writer.write(part[0..<length])
            queue[queue.startIndex] = part[length..<part.count]
            if length == part.count { queue.removeFirst() }
        }
        queue = Array(queue)[...]
        queuedBytes -= writer.count
        return writer.finish()
    }

    @discardableResult
    private mutating func add(_ kind: UInt16, _ records: [BoltRecord], elements: (inout ByteWriter) -> Void) -> UInt64 {
        let overflow = (records.reduce(BoltFormat.pageHeadBytes) { $0 + $1.size } - 1) / BoltFormat.pageBytes
        let number = count
        count += UInt64(1 + overflow)
        guard keepsBytes else { return number }
        let end = queuedBytes + (1 + overflow) * BoltFormat.pageBytes
        var page = ByteWriter(capacity: BoltFormat.pageBytes)
        page.write(number)
        page.write(kind)
        page.write(UInt16(records.count))
        page.write(UInt32(overflow))
        elements(&page)
        for record in records {
            page.write(record.key)
            page.write(record.value)
            if record.suffix.count <= Self.mostCopied {
                page.write(record.suffix)
            } else {
                enqueue(page.withUnsafeBytes { Bytes(copying: $0) })
                enqueue(record.suffix)
                page.removeAll()
            }
        }
        enqueue(page.finish())
        enqueue(Self.zeros[0..<end - queuedBytes])
        return number
    }

    private mutating func enqueue(_ bytes: Bytes) {
        queue.append(bytes)
        queuedBytes += bytes.count
    }
}
