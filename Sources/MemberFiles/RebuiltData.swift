import Base
import Consensus
import Disk
import Node
import Storage

/// The files of a rebuilt cluster, on their way into a data directory. They are a draft until the old files have been set aside.
package struct RebuiltData {
    private let folder: DiskPath
    private let committed: MarkerFile
    /// Exists if the files belong in `member/swiftwater`.
    private let nested: MarkerFile

    package init(in root: DiskPath) {
        folder = root / ".rebuilt"
        committed = MarkerFile("committed", in: folder.description)
        nested = MarkerFile("nested", in: folder.description)
    }

    package func beginDraft() throws(RealDirectory.Failure) -> RealDirectory { try RealDirectory(path: folder.description) }

    package func finishDraft(_ record: StartRecord, layout: DirectoryLayout, spendsForce: Bool) throws(RealDirectory.Failure) {
        try record.save(in: folder.description)
        if layout == .nested { try nested.write() }
        if spendsForce { try DataDirectory.forcedMarker(in: folder.description).write() }
    }

    func commit() throws(RealDirectory.Failure) { try committed.write() }

    /// Puts committed files in place, or discards a draft. Safe to repeat after a crash.
    package func settle(in survey: DirectorySurvey) throws {
        guard folder.exists else { return }
        if committed.exists {
            let place = survey.path(of: nested.exists ? .nested : .flat)
            try place.makeFolder()
            for name in try folder.fileNames() where name != "committed" && name != "nested" { try (folder / name).move(to: place / name) }
            if nested.exists { try survey.etcdGuard.install() }
            try committed.remove()
        }
        for name in try folder.fileNames() { try (folder / name).remove() }
        try folder.remove()
    }
}
