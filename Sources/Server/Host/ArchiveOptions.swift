import Archive
import ArchiveStores
public import Base
import MemberFiles

/// `--archive` and its companions. Making it checks the settings, but does not touch the archive.
public struct ArchiveOptions: Sendable {
    package let url: ArchiveURL
    package let archive: Archive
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
            archive = try self.url.open(keyFile: keyFile, beside: neighbor)
        } catch {
            throw .usage(error.namesFlag ? "\(error)" : "--archive: \(error)")
        }
    }
}
