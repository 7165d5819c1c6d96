import Base
import Glibc
import Storage

/// A small text file in a data directory that records something about earlier starts. Every change is durable when it returns.
public struct MarkerFile: Sendable {
    private static let maxBytes = 64 << 10

    public let path: String

    public init(_ name: String, in directory: String) { path = "\(directory)/\(name)" }

    public var exists: Bool { modificationTime != nil }

    public var modificationTime: timespec? {
        var status = stat()
        return lstat(path, &status) == 0 ? status.st_mtim : nil
    }

    /// Empty if the file is missing.
    public func lines() throws(RealDirectory.Failure) -> [String] {
        guard exists else { return [] }
        let file = DiskExecutor.Descriptor(try check("open", open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)))
        defer { extendLifetime(file) }
        var buffer = [UInt8](repeating: 0, count: Self.maxBytes)
        let count = try check("read", read(file.number, &buffer, Self.maxBytes))
        return buffer[..<count].split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    }

    public func write(_ lines: [String] = []) throws(RealDirectory.Failure) { try write(lines, flags: O_TRUNC) }

    /// For a first line of constant length that fits in a sector. A crash leaves the old line or the new one, and a full disk has room
    /// for it. The file never shrinks.
    public func overwrite(_ lines: [String]) throws(RealDirectory.Failure) { try write(lines, flags: 0) }

    private func write(_ lines: [String], flags: Int32) throws(RealDirectory.Failure) {
        let file = DiskExecutor.Descriptor(try check("open", open(path, O_WRONLY | O_CREAT | flags | O_CLOEXEC | O_NOFOLLOW, 0o600)))
        defer { extendLifetime(file) }
        var rest = Array(lines.map { $0 + "\n" }.joined().utf8)
        while !rest.isEmpty { rest.removeFirst(try check("write", Glibc.write(file.number, rest, rest.count))) }
        try check("fsync", fsync(file.number))
        try syncDirectory()
    }

    public func rename(to other: MarkerFile) throws(RealDirectory.Failure) {
        try check("rename", Glibc.rename(path, other.path))
        try syncDirectory()
    }

    public func remove() throws(RealDirectory.Failure) {
        guard exists else { return }
        try check("unlink", unlink(path))
        try syncDirectory()
    }

    private func syncDirectory() throws(RealDirectory.Failure) {
        do { try RealDirectory.syncParent(of: path) } catch { throw .disk(path: path, error) }
    }

    @discardableResult
    private func check<N: SignedInteger>(_ call: String, _ result: N) throws(RealDirectory.Failure) -> N {
        guard result >= 0 else { throw .disk(path: path, DiskError(errno, from: call, nil)) }
        return result
    }
}
