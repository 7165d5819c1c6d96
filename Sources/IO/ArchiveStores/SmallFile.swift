import Archive
import Base
import Glibc

/// A file that a person wrote: a key, or AWS's settings.
enum SmallFile {
    private static let limit = 1 << 20

    /// Nil if it does not exist.
    static func read(_ path: String) throws(ArchiveError) -> Bytes? {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        if file < 0, errno == ENOENT || errno == ENOTDIR { return nil }
        guard file >= 0 else { throw .system("cannot read \(path)", kind: .usage) }
        defer { close(file) }
        var (all, piece) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
        while all.count <= limit {
            let count = Glibc.read(file, &piece, piece.count)
            if count == 0 { return Bytes(all) }
            guard count > 0 || errno == EINTR else { throw .system("cannot read \(path)", kind: .usage) }
            all += piece.prefix(max(0, count))
        }
        throw ArchiveError(.usage, "\(path) is larger than 1 MiB")
    }

    /// UTF-8, or UTF-16 with a byte order mark, as Windows' tools write it.
    static func text(of bytes: Bytes) -> String {
        guard bytes.hasPrefix([0xff, 0xfe]) || bytes.hasPrefix([0xfe, 0xff]) else {
            return String(decoding: bytes.array.dropFirst(bytes.hasPrefix([0xef, 0xbb, 0xbf]) ? 3 : 0), as: UTF8.self)
        }
        let high = bytes[0] == 0xff ? 1 : 0
        let units = stride(from: 2, to: bytes.count - 1, by: 2).map { UInt16(bytes[$0 + high]) << 8 | UInt16(bytes[$0 + 1 - high]) }
        return String(decoding: units, as: UTF16.self)
    }
}

extension ArchiveError {
    /// With the text of `errno`.
    static func system(_ what: @autoclosure () -> String, kind: Kind = .unavailable) -> ArchiveError {
        let code = errno
        return ArchiveError(kind, "\(what()): \(String(cString: strerror(code)))")
    }
}

extension Bytes {
    var hex: String { array.map { String(0x100 + Int($0), radix: 16).dropFirst() }.joined() }
}

extension StringProtocol {
    var trimmed: String { String(drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed()) }
}
