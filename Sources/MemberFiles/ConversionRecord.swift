import Base
import Consensus
import Disk
import EtcdFiles
import Glibc
import LogFormat
import Node
import Storage

/// Makes a conversion atomic, and tells later starts what was converted.
///
/// The draft is empty while this member's files are written, gets its lines when they are complete, and is then renamed.
package struct ConversionRecord: Sendable {
    private let draft: MarkerFile
    private let marker: MarkerFile

    init(in folder: String) {
        (draft, marker) = (MarkerFile("converting-from-etcd", in: folder), MarkerFile("converted-from-etcd", in: folder))
    }

    var isDraft: Bool { draft.exists }
    var isCommitted: Bool { marker.exists }
    func isDraftFinished() throws -> Bool { try !draft.lines().isEmpty }

    /// Whether etcd's files are still the ones that were converted.
    func describes(_ folder: EtcdFolder) throws -> Bool {
        let lines = try marker.lines()
        guard !lines.isEmpty, lines.contains("fingerprint=\(try folder.fingerprint())") else { return false }
        // Restoring the same snapshot again gives the same bytes. Times tell, unless copying has changed the marker's time too.
        guard let own = marker.modificationTime, lines.contains(Self.line(restoredAt: own)) else { return true }
        return try lines.contains(Self.line(restoredAt: folder.modificationTime()))
    }

    /// Only release 0.1.0 writes this line.
    private static func line(restoredAt time: timespec) -> String { "restored=\(time.tv_sec) \(time.tv_nsec)" }

    /// Discards what an earlier attempt has left.
    package func begin(in files: RealDirectory) throws {
        try marker.remove()
        try draft.write()
        try empty(files)
    }

    func finishDraft(claims: [String]) throws { try draft.write(claims) }

    func commit() throws { if isDraft { try draft.rename(to: marker) } }

    /// Removes the record, and the files of a member that has no data.
    func discard(_ files: RealDirectory) throws {
        try empty(files)
        try marker.remove()
        try draft.remove()
    }

    /// In the reverse order of creation, so that a crash leaves a blank member or none.
    private func empty(_ files: RealDirectory) throws {
        let found = try files.list().map(\.file)
        guard !found.isEmpty else { return }
        let spares = found.filter { ![.identity, .identityCopy, .state, .segment(1)].contains($0) }
        try files.perform((spares + [.identityCopy, .identity, .state, .segment(1)]).map { .remove($0) } + [.syncDirectory])
    }

    /// For the features of this member's `Hello`.
    package func claims() throws(StartFailure) -> [String] {
        try StartFailure.catching {
            try marker.lines().filter { $0.utf8.count <= 1 << 10 && !$0.hasPrefix("fingerprint=") && !$0.hasPrefix("restored=") }
        }
    }
}
