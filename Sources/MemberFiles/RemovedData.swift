import Base
import Consensus
import Disk
import LogFormat
import Start
import Storage

/// Moves a member's files into `removed-ID` in its data directory, so that it can join or rebuild a cluster. Nothing is deleted.
package struct RemovedData {
    /// What takes the place of the files.
    package enum Sequel {
        case follow(Destination)
        case rebuild
    }

    private static let prefix = "removed-"
    private static let otherNames = [
        "member", "guarded", "forced-new-cluster", "converted-from-etcd", ".copy-floor", ".short-log", StartRecord.fileName,
        Destination.fileName,
    ]

    private let root: DiskPath
    /// Holds the folder's name and the sequel, until all files have moved.
    private let marker: MarkerFile

    package init(in root: DiskPath) { (self.root, marker) = (root, MarkerFile("setting-aside", in: root.description)) }

    package static func isFolder(_ name: String) -> Bool { name.hasPrefix(prefix) }

    package func mark(_ member: MemberID, then sequel: Sequel? = nil) throws(RealDirectory.Failure) {
        // A copy of the same data may have been set aside before.
        var name = "\(Self.prefix)\(member)"
        while (root / name).exists { name += "-again" }
        switch sequel {
        case nil: try marker.write([name])
        case .follow(let destination): try marker.write([name, destination.line])
        case .rebuild: try marker.write([name, "rebuild"])
        }
    }

    /// Safe to repeat after a crash. Returns the folder, if the data was marked.
    func setAsideIfMarked(_ files: RealDirectory) throws -> DiskPath? {
        let lines = try marker.lines()
        guard let name = lines.first else { return nil }
        let folder = root / name
        try folder.makeFolder()
        for name in try files.list().map(\.file.name) + Self.otherNames where (root / name).exists {
            try (root / name).move(to: folder / name)
        }
        if lines.last == "rebuild" { try RebuiltData(in: root).commit() }
        if let destination = lines.last.flatMap(Destination.init(line:)) { try Destination.save(destination, in: root) }
        try marker.remove()
        return folder
    }
}
