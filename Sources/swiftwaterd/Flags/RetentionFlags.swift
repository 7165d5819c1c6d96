import ArgumentParser
import Base
import Keyspace
import MemberFiles
import Replica
import Server

/// How long history and tokens are kept.
struct RetentionFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp("Compact history that is older than this, such as 8h. The leader's setting applies.", valueName: "time"),
        transform: Quantity.duration)
    var compactAfter: Interval?

    @Option(
        help: ArgumentHelp("Every five minutes, compact all but this many revisions. The leader's setting applies.", valueName: "count"))
    var compactKeep: UInt64?

    @Option(
        help: ArgumentHelp("Idle time after which the tokens that this member issues expire. Default: 12h.", valueName: "time"),
        transform: Quantity.timeToLive)
    var tokenTtl: Interval?

    @Flag(help: "With --token-ttl: count from the sign-in, so that use does not extend a token.")
    var tokenTtlFixed = false

    func apply(to options: inout MemberOptions) throws(StartFailure) {
        guard compactKeep != 0 else { throw .usage("--compact-keep must be at least 1") }
        guard tokenTtl != nil || !tokenTtlFixed else { throw .usage("--token-ttl-fixed requires --token-ttl") }
        options.replicaLimits.compaction.age = compactAfter
        options.replicaLimits.compaction.revisions = compactKeep
        options.tokenLifetime = tokenTtl.map { TokenLifetime(ms: $0.milliseconds, isFixed: tokenTtlFixed) }
    }
}
