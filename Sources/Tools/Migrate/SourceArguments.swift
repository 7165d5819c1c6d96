import Archive
import ArchiveStores
import ArgumentParser
import CLI
import Console
import Keyspace

/// The store that an offline command reads.
struct SourceArguments: ParsableArguments {
    @Argument(
        help: "A backup file (- for standard input), an archive's URL, a stopped member's data directory, or an etcd snapshot."
    ) var source: String
    @Option(help: ArgumentHelp("From an archive: an RFC 3339 time with a zone, or a duration like '10m ago'.", valueName: "TIME"))
    var at: String?
    @Option(help: ArgumentHelp("From an archive: the revision to restore.", valueName: "N")) var atRevision: UInt64?
    @OptionGroup var access: ArchiveAccess
    @OptionGroup var loss: LossGuard

    /// Nil unless the source is an archive.
    func point() throws(UsageError) -> RestoreTarget? {
        guard ArchiveURL.isURL(source) else {
            guard at != nil || atRevision != nil || access.isUsed else { return nil }
            throw UsageError(
                "--at, --at-revision, --timeline, --archive-proxy and --archive-key-file need an archive: file:///directory or s3://bucket/prefix"
            )
        }
        guard let at else { return atRevision.map(RestoreTarget.revision) ?? .latest }
        guard atRevision == nil else { throw UsageError("use --at or --at-revision, not both") }
        return try RestoreTarget(time: at, of: "--at")
    }

    func load(
        at point: RestoreTarget?, in program: Program, bufferedNear path: String, into keyspace: inout Keyspace
    ) throws(ToolError) -> RestoreSource {
        guard let point else { return try RestoreSource(source, bufferedNear: path, loss, into: &keyspace) }
        let (found, lastMs) = try access.restore(source, to: point, in: program, into: &keyspace)
        var restored = RestoreSource(found, keyspace)
        // The old cluster has run beyond the restored point.
        restored.activeMs = lastMs
        return restored
    }
}
