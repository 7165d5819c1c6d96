import EtcdFiles
import FoundationEssentials
import Glibc

extension EtcdSettings {
    /// Accepts a `wal-dir` inside the data directory, unless a conversion would overlook a log there. Returns a notice.
    func checkLogFolder() throws(EtcdFailure) -> String? {
        guard let given = self["wal-dir"] else { return nil }
        let usual = dataDirectory + "/member/wal"
        let isUsual = Self.resolved(given.text) == Self.resolved(usual)
        let isInside =
            Self.parts(given.text).starts(with: Self.parts(dataDirectory))
            || Self.resolved(given.text).starts(with: Self.resolved(dataDirectory))
        guard isUsual || isInside else {
            throw EtcdFailure(
                "\(given.origin) is not supported outside --data-dir: stop etcd, move any existing log to \(usual), and unset this")
        }
        // A user who may not look cannot start the member either, but may check its settings.
        guard !isUsual, access(given.text, R_OK) == 0 || access(dataDirectory, W_OK) == 0 else { return nil }
        let names: [String]
        do { names = try EtcdLog.fileNames(in: given.text) } catch { throw EtcdFailure("\(given.origin): \(error)") }
        guard names.isEmpty else {
            throw EtcdFailure(
                "\(given.origin): etcd's log is in \(given.text), where a conversion does not read it. Stop etcd, and move its *.wal files to \(usual)"
            )
        }
        return "\(given.origin) is ignored: Swiftwater keeps its log with its other files in \(dataDirectory)"
    }

    /// Of the absolute path, without following links.
    private static func parts(_ path: String) -> [Substring] {
        (path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path).split(separator: "/").reduce(into: []) {
            if $1 == ".." { _ = $0.popLast() } else if $1 != "." { $0.append($1) }
        }
    }

    /// Follows links, as far as the path exists.
    private static func resolved(_ path: String) -> [Substring] {
        let all = parts(path)
        for last in all.indices.reversed() {
            guard let real = realpath("/" + all[...last].joined(separator: "/"), nil) else { continue }
            defer { free(real) }
            return parts(String(cString: real)) + all[(last + 1)...]
        }
        return all
    }
}
