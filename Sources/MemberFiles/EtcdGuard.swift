import Disk
import EtcdFiles

/// A folder in the place of etcd's database. etcd, its tools and a plain `cp` fail on it, where they would otherwise find old data or none.
package struct EtcdGuard: Sendable {
    static let retiredName = "etcd-before-switch"
    private static let readme = """
        This data directory belongs to Swiftwater, and etcd cannot read it. This folder takes
        the place of etcd's database, so that etcd cannot start here with old data or none.

        To back up a running cluster, use etcdctl snapshot save.

        To go back to etcd, stop every member, write a snapshot from the last leader's data
        directory, and restore that file on every member with etcdutl snapshot restore:

            swiftwater etcd-snapshot DATA-DIR snapshot.db

        If member/\(retiredName) exists, it has etcd's files from the day of the switch.
        """

    package let member: DiskPath

    package var path: DiskPath { member / "snap/db" }
    package var retired: DiskPath { member / Self.retiredName }

    /// `install` was interrupted on a file system without an atomic swap.
    func isHalfInstalled() throws -> Bool {
        guard !path.isFolder, (retired / "snap/db").isFile, !(retired / "wal").exists else { return false }
        return try (member / "wal").fileNames().contains { $0.hasSuffix(".wal") }
    }

    /// Puts the guard in place, and retires etcd's files. Safe to repeat after a crash. The log moves last, because etcd takes a
    /// directory without one for a new member's.
    func install() throws {
        if path.isFile { try retireDatabase() }
        try make(at: path)
        try retireLog()
        // Supervisors such as RKE2's take this folder to mean that the member has data. A full disk must not prevent a start for it.
        if !(member / "wal").exists { try? (member / "wal").makeFolder() }
    }

    private func make(at folder: DiskPath) throws {
        try folder.makeFolder()
        let file = MarkerFile("README", in: folder.description)
        if try file.lines().isEmpty { try file.write([Self.readme]) }
    }

    private func retireDatabase() throws {
        // The files of an earlier switch.
        if (retired / "snap/db").isFile || (retired / "wal").exists {
            var number = 1
            while DiskPath("\(retired).\(number)").exists { number += 1 }
            try retired.move(to: DiskPath("\(retired).\(number)"))
        }
        try make(at: retired / "snap/db")
        guard try !(member / "snap").exchange(with: retired / "snap") else { return }
        for name in ["snap/db/README", "snap/db", "snap"] { try (retired / name).remove() }
        guard try !(member / "snap").moveIfPossible(to: retired / "snap") else { return }
        // overlayfs moves the files of an image's layer, but not its folders. The others follow with the log.
        try (retired / "snap").makeFolder()
        try path.move(to: retired / "snap/db")
    }

    private func retireLog() throws {
        let log = member / "wal"
        let names = try EtcdLog.fileNames(in: log.description)
        guard !names.isEmpty else { return }
        try retired.makeFolder()
        for name in try (member / "snap").fileNames() where (retired / "snap").isFolder {
            try (member / "snap" / name).move(to: retired / "snap" / name)
        }
        guard try !log.moveIfPossible(to: retired / "wal") else { return }
        // The log has a disk of its own, and stays on it.
        try (log / Self.retiredName).makeFolder()
        for name in names { try (log / name).move(to: log / Self.retiredName / name) }
    }
}
