import Consensus
import Disk
import Start

// Earlier releases ignore a file whose name begins with a dot.
extension StartRecord {
    static let fileName = ".lineage"

    /// Nil if the file is missing or damaged. The other members then fill in what they know.
    init?(in folder: String) {
        guard let lines = try? MarkerFile(Self.fileName, in: folder).lines() else { return nil }
        self.init(lines: lines)
    }

    package func save(in folder: String) throws(RealDirectory.Failure) { try MarkerFile(Self.fileName, in: folder).overwrite(lines) }
}

extension Destination {
    static let fileName = ".following"

    init?(in root: DiskPath) throws(RealDirectory.Failure) {
        guard let line = try MarkerFile(Self.fileName, in: root.description).lines().first else { return nil }
        self.init(line: line)
    }

    /// Nil removes the file. A crash leaves the old one or the new one.
    package static func save(_ destination: Destination?, in root: DiskPath) throws(RealDirectory.Failure) {
        let file = MarkerFile(fileName, in: root.description)
        guard let destination else { return try file.remove() }
        let draft = MarkerFile("\(fileName)-draft", in: root.description)
        try draft.write([destination.line])
        try draft.rename(to: file)
    }
}
