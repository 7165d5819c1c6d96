public import Base
import Glibc

/// A file that says how far the log should reach, left by a member that stopped before its slow disk had caught up. It means nothing
/// once the log is that long.
public enum ShortLog {
    private static let name = ".short-log"

    /// Not synced, because the disk finishes no sync. A failure changes nothing: the member has logged the same.
    public static func record(_ committed: Index, in directory: String) {
        let file = open("\(directory)/\(name)", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0o600)
        guard file >= 0 else { return }
        let line = "\(committed)\n"
        _ = write(file, line, line.utf8.count)
        close(file)
    }

    public static func forget(in directory: String) throws(RealDirectory.Failure) { try MarkerFile(name, in: directory).remove() }

    /// Zero without that file.
    public static func committed(in directory: String) -> Index {
        Index((try? MarkerFile(name, in: directory).lines().first).flatMap { UInt64($0) } ?? 0)
    }
}
