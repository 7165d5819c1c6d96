import Base
import Console
import EtcdFiles
import Keyspace

extension BackupSummary {
    /// Describes an etcd snapshot that Swiftwater saved. Its checksum is the start of the SHA-256.
    init(_ origin: BackupOrigin, _ file: borrowing BoltFile, isVerified: Bool) throws(ToolError) {
        guard isVerified else { throw ToolError("\(file.name) is damaged: it does not end with its checksum", code: .damaged) }
        let sum: Bytes
        do { sum = try file.bytes(at: file.size - UInt64(SHA256.size), count: 4) } catch { throw ToolError(error) }
        (head, content, bytes) = (origin.head, origin.content, file.size)
        checksum = sum.array.reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// Verifies such a snapshot without loading it. Nil for a file that etcd wrote.
    static func checking(_ file: borrowing BoltFile) throws(ToolError) -> BackupSummary? {
        let bar = ProgressBar()
        defer { bar.clear() }
        let found: (origin: BackupOrigin, isVerified: Bool)
        do throws(EtcdFileError) {
            guard let origin = try EtcdFile.origin(of: file) else { return nil }
            found = (origin, try EtcdFile.verify(file) { bar.show($0) })
        } catch {
            throw ToolError(error)
        }
        return try BackupSummary(found.origin, file, isVerified: found.isVerified)
    }
}
