import ArchiveStores
import ArgumentParser
import Base
import MemberFiles
import Server

struct ArchiveFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Continuously archive the store to file:///directory or s3://bucket/prefix. Give every member the same one.", valueName: "url"))
    var archive: String?

    @Option(
        help: ArgumentHelp("With --archive: how far back a restore can go. Default: 7d.", valueName: "time"), transform: Quantity.duration)
    var archiveRetention: Interval?

    @Option(
        help: ArgumentHelp("With --archive: the time between uploads, from 100ms to 1h. Default: 1s.", valueName: "time"),
        transform: Quantity.duration)
    var archiveInterval: Interval?

    @Option(
        help: ArgumentHelp(
            "With --archive: encrypt it with the 32-byte key in this file, such as from `openssl rand -hex 32`.", valueName: "file"),
        completion: .file())
    var archiveKeyFile: String?

    @Option(help: ArgumentHelp("With --archive: reach S3 and STS through this proxy, http://[USER@]HOST:PORT.", valueName: "url"))
    var archiveProxy: String?

    @Option(help: ArgumentHelp("With --archive-proxy: the file with its user's password.", valueName: "file"), completion: .file())
    var archiveProxyPasswordFile: String?

    @Flag(help: "With --archive and --bootstrap auto: restore the cluster from the archive if every member is empty.")
    var archiveRestore = false

    func apply(to options: inout MemberOptions) throws(StartFailure) {
        let proxy = ProxySettings(url: archiveProxy, passwordFile: archiveProxyPasswordFile)
        guard let archive else {
            if let flag = proxy.arguments.first { throw .usage("\(flag) requires --archive") }
            guard archiveRetention == nil else { throw .usage("--archive-retention requires --archive") }
            guard archiveInterval == nil else { throw .usage("--archive-interval requires --archive") }
            guard archiveKeyFile == nil else { throw .usage("--archive-key-file requires --archive") }
            guard !archiveRestore else { throw .usage("--archive-restore requires --archive") }
            return
        }
        let retention = archiveRetention ?? ArchiveOptions.defaultRetention
        guard retention >= .seconds(1) else { throw .usage("--archive-retention must be at least 1s") }
        let interval = archiveInterval ?? ArchiveOptions.defaultInterval
        guard interval >= .milliseconds(100), interval <= .seconds(3_600) else {
            throw .usage("--archive-interval must be from 100ms to 1h")
        }
        options.archive = try ArchiveOptions(
            url: archive, keyFile: archiveKeyFile, proxy: proxy, retention: retention, interval: interval,
            dataDirectory: options.dataDirectory)
        options.archive?.restores = archiveRestore
    }
}
