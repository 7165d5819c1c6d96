import Base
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

    /// What a page begins with: its number, what it is, how many elements it has, and how many pages more belong to it.
    private static let pageHeadBytes = 16
    private static let elementBytes = 16
    private static let branch: UInt16 = 1
    private static let leaf: UInt16 = 2
    private static let magic: UInt32 = 0xed0c_daed
    /// The largest value with its page that is read, in bytes.
    private static let mostBytes = 256 << 20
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
            throw EtcdFileError("\(name) is not an etcd snapshot, or its header is damaged", code: .damaged)
        }
        meta = newest
    }

    deinit { close(descriptor) }

    /// Whether a file begins as bbolt's do.
    public static func begins(_ path: String) -> Bool {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var magic: UInt32 = 0
        return pread(descriptor, &magic, 4, off_t(pageHeadBytes)) == 4 && UInt32(littleEndian: magic) == Self.magic
    }

    public func bytes(at offset: UInt64, count: Int) throws(EtcdFileError) -> Bytes {
        var (done, code) = (0, Int32(0))
        let bytes = Bytes(capacity: count) { target in
            while done < count {
                let got = pread(descriptor, target.baseAddress! + done, count - done, off_t(offset) + off_t(done))
                if got < 0, errno == EINTR { continue }
                if got < 0 { code = errno }
                guard got > 0 else { break }
                done += got
            }
            return done
        }
        guard code == 0 else { throw EtcdFileError("\(name): read failed: \(String(cString: strerror(code)))", code: .diskError) }
        guard done == count else { throw EtcdFileError("\(name) is truncated at byte \(offset + UInt64(done))", code: .damaged) }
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
        guard let bytes = try? bytes(at: offset + UInt64(Self.pageHeadBytes), count: 64) else { return nil }
        // FNV-1a of all before it.
        let sum = bytes[0..<56].array.reduce(0xcbf2_9ce4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
        let pageBytes = bytes.number(8, as: UInt32.self)
        guard bytes.number(0, as: UInt32.self) == Self.magic, bytes.number(4, as: UInt32.self) == 2, bytes.number(56) == sum,
            (512...1 << 20).contains(pageBytes)
        else { return nil }
        return Meta(pageBytes: Int(pageBytes), root: bytes.number(16), pages: bytes.number(40), transaction: bytes.number(48))
    }
}

extension BoltFile {
    private typealias Visit = (_ key: Bytes, _ value: Bytes, _ isBucket: Bool) throws(EtcdFileError) -> Void

    /// Visits what a bucket holds, in the order of the keys; nothing when there is no such bucket.
    public func forEach(in bucket: Bytes, _ visit: (_ key: Bytes, _ value: Bytes) throws(EtcdFileError) -> Void) throws(EtcdFileError) {
        var found: Bytes?
        var pagesLeft = meta.pages
        try walk(meta.root, level: 0, &pagesLeft) { name, value, isBucket in
            if isBucket, name == bucket { found = value }
        }
        guard let found else { return }
        guard found.count >= 16 else { throw damaged(meta.root, "a bucket of \(found.count) bytes") }
        let root = found.number(0)
        // A small bucket has its only page in the place of a number.
        guard root == 0 else {
            return try walk(root, level: 0, &pagesLeft) { (key, value, _) throws(EtcdFileError) in try visit(key, value) }
        }
        try read(found[16..<found.count], number: meta.root, level: 0, &pagesLeft) { (key, value, _) throws(EtcdFileError) in
            try visit(key, value)
        }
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
        guard first.number(0) == number, more < meta.pages - number, Int(more + 1) * meta.pageBytes <= Self.mostBytes else {
            throw damaged(number, "wrong page ID or size")
        }
        let page = more == 0 ? first : try bytes(at: offset, count: Int(more + 1) * meta.pageBytes)
        try read(page, number: number, level: level, &pagesLeft, visit)
    }

    private func read(_ page: Bytes, number: UInt64, level: Int, _ pagesLeft: inout UInt64, _ visit: Visit) throws(EtcdFileError) {
        guard page.count >= Self.pageHeadBytes else { throw damaged(number, "it is too short") }
        let (kind, count) = (page.number(8, as: UInt16.self), Int(page.number(10, as: UInt16.self)))
        guard kind == Self.branch || kind == Self.leaf, page.count >= Self.pageHeadBytes + count * Self.elementBytes else {
            throw damaged(number, "neither a branch nor a leaf")
        }
        for place in 0..<count {
            let at = Self.pageHeadBytes + place * Self.elementBytes
            guard kind == Self.leaf else {
                try walk(page.number(at + 8), level: level + 1, &pagesLeft, visit)
                continue
            }
            let start = at + Int(page.number(at + 4, as: UInt32.self))
            let middle = start + Int(page.number(at + 8, as: UInt32.self))
            let end = middle + Int(page.number(at + 12, as: UInt32.self))
            guard end <= page.count else { throw damaged(number, "element \(place) is out of bounds") }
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
