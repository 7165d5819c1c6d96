import Base
import Consensus
import Disk
import EtcdFiles
import Glibc
import LogFormat
import Logging
import Node
import Start
import Storage

/// A member's data directory, locked, with the place of its files in it. Blocking.
package struct DataDirectory: Sendable {
    package let survey: DirectorySurvey
    private let root: RealDirectory
    package let layout: DirectoryLayout
    package let files: RealDirectory
    /// etcd's files have yet to be converted.
    package let needsConversion: Bool
    /// etcd, or its operator's scripts, may be pointed at this directory.
    private let isEtcds: Bool
    /// Where the member's earlier data was moved just now.
    package let setAside: DiskPath?

    package var path: String { survey.path(of: layout).description }
    package var record: ConversionRecord { survey.record(of: layout) }
    /// The previous start had `--force-new-cluster`.
    package var forcedMarker: MarkerFile { Self.forcedMarker(in: path) }
    static func forcedMarker(in folder: String) -> MarkerFile { MarkerFile("forced-new-cluster", in: folder) }
    /// The guard would keep release 0.1.0 out too, so it waits until the upgrade is finalized.
    package var awaitsGuard: Bool { layout == .flat && isEtcds && !survey.guardRecord.exists }

    /// The folders that a copy of the directory spends time in, while it has a listing of the member's files.
    package var copiedFolders: [String] {
        let others = [survey.etcdGuard.member, survey.etcdGuard.retired].flatMap { [$0 / "snap", $0 / "wal"] }
        return [path] + (layout == .flat ? others.map(\.description) : [])
    }

    /// Locks etcd out, and completes what a crash has interrupted.
    package init(_ path: String, convertsEtcdData: Bool) throws {
        (survey, root) = (DirectorySurvey(path), try RealDirectory(path: path))
        guard try survey.etcd.lock() else {
            throw StartFailure.identity("etcd is running on \(path): \(survey.etcd.databasePath) is locked. Stop it first")
        }
        setAside = try RemovedData(in: survey.root).setAsideIfMarked(root)
        try RebuiltData(in: survey.root).settle(in: survey)
        try Self.undoInterruptedRestore(survey, root)
        let contents = try survey.contents(mayConvert: convertsEtcdData)
        needsConversion = contents.verdict == .convert
        layout = if case .open(let found) = contents.verdict { found } else { convertsEtcdData ? .nested : .flat }
        files = layout == .flat ? root : try RealDirectory(path: survey.path(of: .nested).description)
        isEtcds = convertsEtcdData || contents.etcd == .converted
        if contents.flat != .member {
            try survey.guardRecord.remove()
            if layout == .nested && contents.flat != .absent || survey.record(of: .flat).isCommitted {
                try survey.record(of: .flat).discard(root)
            }
        }
        if contents.hasGuard { try installGuard() }
    }

    /// Reads little, so that the listeners open before the store is loaded.
    package func facts() throws -> DirectoryFacts {
        var facts = DirectoryFacts()
        facts.needsConversion = needsConversion
        facts.record = StartRecord(in: path)
        facts.destination = try Destination(in: survey.root)
        facts.forceMarker = forcedMarker.path
        guard !needsConversion else {
            facts.segmentTimes = (try? survey.etcd.modificationTime()).map { [(UInt64(0), Self.milliseconds($0))] } ?? []
            return facts
        }
        let names = try files.foreignNames()
        facts.foreignName = names.contains(where: RemovedData.isFolder) ? nil : names.first
        facts.hasDataSetAside = try !removedFolders().isEmpty
        facts.identity = try Storage.identity(in: files)
        facts.hasSpentForce = forcedMarker.exists
        facts.committed = ShortLog.committed(in: path)
        for case (.segment(let number), _) in try files.list() {
            let modified = MarkerFile(DiskFile.segment(number).name, in: path).modificationTime
            facts.segmentTimes.append((number, modified.map(Self.milliseconds) ?? 0))
        }
        return facts
    }

    static func milliseconds(_ time: timespec) -> UInt64 {
        UInt64(min(max(time.tv_sec, 0), 1 << 37) * 1_000 + time.tv_nsec / 1_000_000)
    }

    /// Leaves it on the disk for the next start.
    package func leave(_ parting: Parting, log: Logger) throws(RealDirectory.Failure) {
        let removed = RemovedData(in: survey.root)
        switch parting {
        case .hold(let record): save(record, log: log)
        case .setAside(let member, _, let destination): try removed.mark(member, then: destination.map { .follow($0) })
        case .follow(let member, let destination): try removed.mark(member, then: .follow(destination))
        case .rebuild(let member, let record, let spendsForce):
            try RebuiltData(in: survey.root).finishDraft(record, layout: layout, spendsForce: spendsForce)
            try removed.mark(member, then: .rebuild)
        }
    }

    package func save(_ record: StartRecord, log: Logger) {
        do { try record.save(in: path) } catch { log.warning("cannot record the cluster's lineage: \(error)") }
    }

    package func removedFolders() throws -> [DiskPath] { try root.foreignNames().filter(RemovedData.isFolder).map { survey.root / $0 } }

    /// Keeps etcd out from now on. In the nested layout, this commits a conversion.
    package func installGuard() throws {
        try survey.etcdGuard.install()
        if layout == .nested { return try record.commit() }
        if !survey.guardRecord.exists { try survey.guardRecord.write() }
        if try survey.guardRecord.lines() != survey.guardIDs { try survey.guardRecord.write(survey.guardIDs) }
    }

    /// Guards a flat directory, unless other data has been put there since the start.
    package func finalize(log: Logger) throws {
        _ = try survey.contents()
        try installGuard()
        log.notice("etcd can no longer start on \(path). Back up or reset the whole directory: this member's data is not in 'member'")
    }

    /// `claims` are what this member tells its peers from now on.
    package func commitConversion(claims: [String]) throws {
        try record.finishDraft(claims: claims)
        try installGuard()
    }
}

// A restore from the archive replaces the files of a blank member. While its marker exists, those files are incomplete.
extension DataDirectory {
    private static func restoreMarker(in folder: String) -> MarkerFile { MarkerFile("restoring-archive", in: folder) }

    package func beginRestore(of name: String) throws {
        try Self.restoreMarker(in: path).write([name])
        try record.discard(files)
    }

    package func finishRestore() throws {
        if layout == .nested { try installGuard() }
        try Self.restoreMarker(in: path).remove()
    }

    private static func undoInterruptedRestore(_ survey: DirectorySurvey, _ root: RealDirectory) throws {
        for layout in [DirectoryLayout.flat, .nested] {
            let folder = survey.path(of: layout).description
            guard restoreMarker(in: folder).exists, let name = try restoreMarker(in: folder).lines().first else { continue }
            let files = layout == .flat ? root : try RealDirectory(path: folder)
            try survey.record(of: layout).discard(files)
            _ = try Storage.make(Identity(member: MemberID(.random(in: 1 ... .max)), name: name), in: files, salt: .random(in: 1 ... .max))
            try restoreMarker(in: folder).remove()
        }
    }
}
