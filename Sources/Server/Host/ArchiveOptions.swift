import Archive
import ArchiveStores
public import Base
import Consensus
import EventLoop
import Files
import Logging
import MemberFiles
import Synchronization

/// `--archive` and its companions. Making it checks the settings, but does not touch the archive.
public struct ArchiveOptions: Sendable {
    private final class Current: Sendable {
        let archive: Mutex<Archive>
        init(_ archive: Archive) { self.archive = Mutex(archive) }
    }

    package let url: ArchiveURL
    private let current: Current
    let keyFile: String?
    let neighbor: DiskNeighbor
    var limits = ArchiveLimits()
    /// With `--bootstrap auto`: restore the cluster if every member is empty.
    public var restores = false

    public static let defaultRetention = ArchiveLimits().retention
    public static let defaultInterval = ArchiveLimits().shipPause

    public init(url: String, keyFile: String?, retention: Interval, interval: Interval, dataDirectory: String) throws(StartFailure) {
        neighbor = DiskNeighbor(directory: dataDirectory)
        (limits.retention, limits.shipPause) = (retention, interval)
        do {
            self.url = try ArchiveURL(url)
            (self.keyFile, current) = (keyFile, Current(try self.url.open(keyFile: keyFile, beside: neighbor)))
        } catch {
            throw .usage(error.namesFlag ? "\(error)" : "--archive: \(error)")
        }
        if let objection = self.url.directory.flatMap(Folder.objection) { throw .usage("--archive: \(objection)") }
    }

    /// With the newest valid key.
    package var archive: Archive { current.archive.withLock { $0 } }

    var settings: ArchiveSettings {
        var settings = ArchiveSettings()
        settings.url = url.normalized
        settings.keyID = archive.cipher?.keyID ?? ""
        settings.retentionMs = limits.retention.milliseconds
        settings.intervalMs = limits.shipPause.milliseconds
        settings.restores = restores
        return settings
    }

    package func watchKey(on loop: Loop, log: Logger) {
        guard let keyFile, let first = archive.cipher as? ArchiveKey else { return }
        SecretWatch.begin(keyFile, holding: first, on: loop, log: log) {
            try ArchiveKey(file: keyFile)
        } adopt: { key in
            guard let old = archive.cipher?.keyID, old != key.keyID else { return }
            current.archive.withLock { $0 = Archive($0.store, cipher: key) }
            log.warning(
                "the archive's key has changed: a new timeline begins. Keep the old key, because older points need it",
                metadata: ["old_key": "\(old)", "new_key": "\(key.keyID)"])
        }
    }
}
