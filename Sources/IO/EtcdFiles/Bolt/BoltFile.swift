import Base
import Files
import Glibc

/// Reads a file of bbolt's, in which etcd keeps its store: B+trees of pages (https://github.com/etcd-io/bbolt). Numbers are little-endian.
/// Any bytes at all are safe to read: every place is checked against the file, and no page counts twice.
public struct BoltFile: ~Copyable {
    /// For people.
    public let name: String
    private let descriptor: Int32
    public let size: UInt64
    private var meta = Meta(pageBytes: 0, root: 0, pages: 0, transaction: 0)

    private struct Meta {
        var pageBytes: Int
        /// The page with the names of all buckets.
        var root: UInt64
        /// No page has this number or a higher one.
        var pages: UInt64
        var transaction: UInt64
    }

    /// The largest value with its page that is read, in bytes.
    private static let mostBytes = Int(Int32.max)
    /// 4 KiB pages have some 100 branches each: no tree is half as high.
    private static let mostLevels = 32

    public init(_ path: String) throws(EtcdFileError) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw EtcdFileError("open", on: path) }
        try self.init(descriptor, name: path)
    }

    /// Takes the descriptor over.
    public init(_ descriptor: Int32, name: String) throws(EtcdFileError) {
        self.descriptor = descriptor
        self.name = name
        var status = stat()
        size = fstat(descriptor, &status) == 0 ? UInt64(status.st_size) : 0
        guard let newest = findMeta() else {
            let start = try bytes(at: 0, count: Int(min(size, UInt64(Compression.startBytes))))
            let packed = Compression.refusal(of: name, startingWith: start)
            throw EtcdFileError(packed ?? "\(name) is not an etcd snapshot, or its header is damaged", code: .damaged)
        }
        guard newest.pages <= size / UInt64(newest.pageBytes) else {
            throw EtcdFileError("\(name) is truncated at byte \(size)", code: .damaged)
        }
        meta = newest
    }

    deinit { close(descriptor) }

    /// Whether a file begins as bbolt's do.
    public static func begins(_ start: Bytes) -> Bool {
        start.count >= BoltFormat.pageHeadBytes + 4 && start.number(BoltFormat.pageHeadBytes, as: UInt32.self) == BoltFormat.magic
    }

    public func bytes(at offset: UInt64, count: Int) throws(EtcdFileError) -> Bytes {
        let bytes: Bytes
        do { bytes = try File.read(descriptor, at: Int(offset), count: count) } catch { throw EtcdFileError(error, on: name) }
        guard bytes.count == count else { throw EtcdFileError("\(name) is truncated at byte \(Int(offset) + bytes.count)", code: .damaged) }
        return bytes
    }

    /// The newer of the two that is whole: the first two pages have one each. How large a page is stands in them.
    private func findMeta() -> Meta? {
        let first = meta(at: 0)
        let sizes = first.map { [$0.pageBytes] } ?? (12...16).map { 1 << $0 }
        var second: Meta?
        for size in sizes where second == nil {
            if let found = meta(at: UInt64(size)), found.pageBytes == size { second = found }
        }
        guard let first, let second else { return first ?? second }
        return first.transaction > second.transaction ? first : second
    }

    private func meta(at offset: UInt64) -> Meta? {
        guard let bytes = try? bytes(at: offset + UInt64(BoltFormat.pageHeadBytes), count: 64) else { return nil }
        let sum = bytes[0..<56].withUnsafeBytes(BoltFormat.checksum)
        let pageBytes = bytes.number(8, as: UInt32.self)
        guard bytes.number(0, as: UInt32.self) == BoltFormat.magic, bytes.number(4, as: UInt32.self) == BoltFormat.version,
            bytes.number(56) == sum,
            (512...1 << 20).contains(pageBytes)
        else { return nil }
        return Meta(pageBytes: Int(pageBytes), root: bytes.number(16), pages: bytes.number(40), transaction: bytes.number(48))
    }
}

extension BoltFile {
    private typealias Visit = (_ key: Bytes, _ value: Bytes, _ isBucket: Bool) throws(EtcdFileError) -> Void

    /// Whether the file has that bucket.
    func has(_ bucket: Bytes) throws(EtcdFileError) -> Bool { try header(of: bucket) != nil }

    private func header(of bucket: Bytes) throws(EtcdFileError) -> Bytes? {
        var (found, pagesLeft) = (Bytes?.none, meta.pages)
        try walk(meta.root, level: 0, &pagesLeft) { (name, value, isBucket) throws(EtcdFileError) in
            guard isBucket, value.count >= 16 else { throw damaged(meta.root, "invalid bucket header") }
            if name == bucket { found = value }
        }
        return found
    }

    /// Visits what a bucket holds, in the order of the keys; nothing when there is no such bucket.
    public func forEach(in bucket: Bytes, _ visit: (_ key: Bytes, _ value: Bytes) throws(EtcdFileError) -> Void) throws(EtcdFileError) {
        guard let found = try header(of: bucket) else { return }
        let root = found.number(0)
        var (last, pagesLeft) = (Bytes(), meta.pages)
        func inOrder(_ key: Bytes, _ value: Bytes, _: Bool) throws(EtcdFileError) {
            guard last < key else { throw damaged(root == 0 ? meta.root : root, "the keys of bucket \(bucket) are out of order") }
            last = key
            try visit(key, value)
        }
        // A small bucket has its only page in the place of a number.
        guard root == 0 else { return try walk(root, level: 0, &pagesLeft, inOrder) }
        try read(found[16..<found.count], number: meta.root, level: 0, &pagesLeft, inOrder)
    }

    private func damaged(_ page: UInt64, _ what: String) -> EtcdFileError {
        EtcdFileError("\(name) is damaged: page \(page): \(what)", code: .damaged)
    }

    private func walk(_ number: UInt64, level: Int, _ pagesLeft: inout UInt64, _ visit: Visit) throws(EtcdFileError) {
        guard number > 1, number < meta.pages, level < Self.mostLevels, pagesLeft > 0 else {
            throw damaged(number, "invalid page reference")
        }
        pagesLeft -= 1
        let offset = number * UInt64(meta.pageBytes)
        let first = try bytes(at: offset, count: meta.pageBytes)
        let more = UInt64(first.number(12, as: UInt32.self))
        guard first.number(0) == number, more < meta.pages - number, more <= pagesLeft, Int(more + 1) * meta.pageBytes <= Self.mostBytes
        else {
            throw damaged(number, "wrong page ID or size")
        }
        pagesLeft -= more
        let page = more == 0 ? first : try bytes(at: offset, count: Int(more + 1) * meta.pageBytes)
        try read(page, number: number, level: level, &pagesLeft, visit)
    }

    private func read(_ page: Bytes, number: UInt64, level: Int, _ pagesLeft: inout UInt64, _ visit: Visit) throws(EtcdFileError) {
        guard page.count >= BoltFormat.pageHeadBytes else { throw damaged(number, "it is too short") }
        let (kind, count) = (page.number(8, as: UInt16.self), Int(page.number(10, as: UInt16.self)))
        guard kind == BoltFormat.branch || kind == BoltFormat.leaf, page.count >= BoltFormat.pageHeadBytes + count * BoltFormat.elementBytes
        else {
            throw damaged(number, "neither a branch nor a leaf")
        }
        guard count > 0 || kind == BoltFormat.leaf else { throw damaged(number, "a branch without children") }
        var used = BoltFormat.pageHeadBytes + count * BoltFormat.elementBytes
        for place in 0..<count {
            let at = BoltFormat.pageHeadBytes + place * BoltFormat.elementBytes
            guard kind == BoltFormat.leaf else {
                try walk(page.number(at + 8), level: level + 1, &pagesLeft, visit)
                continue
            }
            let start = at + Int(page.number(at + 4, as: UInt32.self))
            let middle = start + Int(page.number(at + 8, as: UInt32.self))
            let end = middle + Int(page.number(at + 12, as: UInt32.self))
            guard start >= used, end <= page.count else { throw damaged(number, "element \(place) has a wrong position or size") }
            used = end
            try visit(page[start..<middle], page[middle..<end], page.number(at, as: UInt32.self) & 1 == 1)
        }
    }
}

extension Bytes {
    /// A little-endian number that stands there.
    fileprivate func number<N: FixedWidthInteger & BitwiseCopyable>(_ offset: Int, as type: N.Type) -> N {
        withUnsafeBytes { N(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: N.self)) }
    }

    fileprivate func number(_ offset: Int) -> UInt64 { number(offset, as: UInt64.self) }
}
