import Base

/// How keys are grouped by their slashes.
public enum Folders {
    @inlinable static var kubernetes: StaticString { "/registry/" }

    /// The length of the key's first folder below its first `skip` bytes. A slash directly after those does not end a folder.
    @inlinable
    public static func length(of key: UnsafeRawBufferPointer, below skip: Int) -> Int? { scan(key, from: skip + 1).end }

    /// The same, but Kubernetes' custom resources are one level deeper, at `/registry/GROUP/KIND/`. Only a group has a dot in its name.
    @inlinable
    public static func resourceLength(of key: UnsafeRawBufferPointer, below skip: Int) -> Int? {
        let (end, hasDot) = scan(key, from: skip + 1)
        guard hasDot, let end, kubernetes.withUTF8Buffer({ skip <= $0.count && key.starts(with: $0) }) else { return end }
        return length(of: key, below: end)
    }

    @inlinable @inline(__always)
    static func scan(_ key: UnsafeRawBufferPointer, from start: Int) -> (end: Int?, hasDot: Bool) {
        var (at, hasDot) = (start, false)
        while at < key.count, key[at] != UInt8(ascii: "/") { (at, hasDot) = (at &+ 1, hasDot || key[at] == UInt8(ascii: ".")) }
        return (at < key.count ? at + 1 : nil, hasDot)
    }
}

/// A folder, or a key that is in none.
public struct FolderSize: Equatable, Sendable {
    public var name: Bytes
    public var isFolder: Bool
    public var size: KeySize

    public init(name: Bytes, isFolder: Bool = true, size: KeySize) { (self.name, self.isFolder, self.size) = (name, isFolder, size) }
}

/// Keeps the rows with the highest scores, of any number that arrive in key order.
public struct LargestFolders: Sendable {
    private let limit: Int
    private var kept: [(score: Double, row: FolderSize)] = []
    private var threshold = -Double.infinity
    public private(set) var count = 0

    public init(limit: Int) { self.limit = limit }

    /// Highest first.
    public var rows: [FolderSize] { ranked.map(\.row) }

    private var ranked: ArraySlice<(score: Double, row: FolderSize)> { kept.sorted { $0.score > $1.score }.prefix(limit) }

    public mutating func add(_ row: @autoclosure () -> FolderSize, score: Double) {
        count += 1
        guard score > threshold else { return }
        kept.append((score, row()))
        guard kept.count / 2 > limit else { return }
        kept = Array(ranked)
        threshold = kept.last?.score ?? .infinity
    }
}

/// What `swiftwater du` shows.
public struct FolderReport: Equatable, Sendable {
    /// Largest first.
    public var rows: [FolderSize]
    /// With the rows that the limit left out.
    public var rowCount: Int
    public var total: KeySize
    public var revision: UInt64

    public init(rows: [FolderSize] = [], rowCount: Int = 0, total: KeySize = KeySize(), revision: UInt64 = 0) {
        (self.rows, self.rowCount, self.total, self.revision) = (rows, rowCount, total, revision)
    }
}

extension FrozenKeyspace {
    /// O(rows, and a leaf for each).
    public func folders(under prefix: Bytes, limit: Int) -> FolderReport {
        var largest = LargestFolders(limit: limit)
        contents.map.forEachFolder(under: prefix, { Folders.length(of: $0, below: prefix.count) }) { name, isFolder, size in
            largest.add(FolderSize(name: Bytes(copying: name), isFolder: isFolder, size: size), score: Double(size.bytes))
            return true
        }
        return FolderReport(rows: largest.rows, rowCount: largest.count, total: contents.map.size(under: prefix), revision: revision)
    }
}
