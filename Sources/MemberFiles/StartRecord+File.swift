import Consensus
import Disk

// Earlier releases ignore a file whose name begins with a dot.
extension StartRecord {
    static let fileName = ".lineage"

    /// Nil if the file is missing or damaged. The other members then fill in what they know.
    init?(in folder: String) {
        guard let line = try? MarkerFile(Self.fileName, in: folder).lines().first else { return nil }
        self.init(line: line)
    }

    package func save(in folder: String) throws(RealDirectory.Failure) { try MarkerFile(Self.fileName, in: folder).overwrite(line) }
}
