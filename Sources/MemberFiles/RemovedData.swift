import Base
import Consensus
import Disk
import LogFormat
import Storage

/// Moves a removed member's files into `removed-ID` in its data directory, so that it can join again. Nothing is deleted.
package struct RemovedData {
    private static let prefix = "removed-"
    private static let otherNames = [
        "member", "guarded", "forced-new-cluster", "converted-from-etcd", ".copy-floor", ".short-log", StartRecord.fileName,
    ]

    private let root: DiskPath
    /// Holds the folder's name until all files have moved.
    private let marker: MarkerFile

    package init(in root: DiskPath) { (self.root, marker) = (root, MarkerFile("setting-aside", in: root.description)) }

    package static func isFolder(_ name: String) -> Bool { name.hasPrefix(prefix) }

    package func mark(_ member: MemberID) throws(RealDirectory.Failure) {
        // A copy of the same data may have been set aside before.
        var name = "\(Self.prefix)\(member)"
        while (root / name).exists { name += "-again" }
        try marker.write([name])
    }

    /// Safe to repeat after a crash. Returns the folder, if the data was marked.
    func setAsideIfMarked(_ files: RealDirectory) throws -> DiskPath? {
        guard let name = try marker.lines().first else { return nil }
        let folder = root / name
        try folder.makeFolder()
        for name in try files.list().map(\.file.name) + Self.otherNames where (root / name).exists {
            try (root / name).move(to: folder / name)
        }
        try marker.remove()
        return folder
    }
}
