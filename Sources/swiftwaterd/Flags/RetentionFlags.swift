import ArgumentParser
import Base
import Keyspace
import MemberFiles
import Replica
import Server

/// How long history and tokens are kept.
struct RetentionFlags: ParsableArguments {
    @Option(help: ArgumentHelp("Compact history that is older than this, such as 8h. The leader's setting applies.", valueName: "time"))
    var compactAfter: Duration?

    @Option(
        help: ArgumentHelp("Every five minutes, compact all but this many revisions. The leader's setting applies.", valueName: "count"))
    var compactKeep: UInt64?

    @Option(help: ArgumentHelp("Idle time after which the tokens that this member issues expire. Default: 12h.", valueName: "time"))
    var tokenTtl: Duration?

    @Flag(help: "With --token-ttl: count from the sign-in, so that use does not extend a token.")
    var tokenTtlFixed = false

    func apply(to options: inout MemberOptions) throws(StartFailure) {
        guard compactKeep != 0 else { throw .usage("--compact-keep must be at least 1") }
        guard tokenTtl != nil || !tokenTtlFixed else { throw .usage("--token-ttl-fixed requires --token-ttl") }
        guard TokenLifetime.range ~= tokenTtl?.interval.milliseconds ?? 1 else { throw .usage("--token-ttl must be at most 100 years") }
        options.replicaLimits.compaction.age = compactAfter?.interval
        options.replicaLimits.compaction.revisions = compactKeep
        options.tokenLifetime = tokenTtl.map { TokenLifetime(ms: $0.interval.milliseconds, isFixed: tokenTtlFixed) }
    }
}
