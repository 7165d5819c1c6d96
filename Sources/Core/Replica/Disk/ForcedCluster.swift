import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Makes a stopped member the only member of a new cluster, after its old cluster has lost its majority.
///
/// The whole log is kept, because its uncommitted end may hold the only copy of an acknowledged write. The cluster id changes, because
/// the old peers may return with a majority and a higher term, and could otherwise overwrite this log.
public enum ForcedCluster {
    /// Safe to repeat. Returns nil, and changes nothing, if no configuration has the member.
    /// `announce` runs once the data is known to be intact, before the first change. It is given the last configuration with the member.
    public static func force(
        _ recovered: Recovered, in directory: some DirectoryImage, as cluster: ClusterID, limits: StorageLimits = StorageLimits(),
        announce: (Configuration) throws -> Void
    ) throws -> Recovered? {
        var identity = recovered.identity
        var known = recovered.bootstrap.map { [$0] } ?? []
        var timeMs = recovered.tail.last?.timeMs ?? 0
        // Loading all of it also finds damage while the old peers could still repair it.
        if let header = recovered.snapshot {
            var keyspace = Keyspace()
            let point = try Replica.load(header, from: directory, into: &keyspace)
            (known, timeMs) = ([point.configuration.configuration], max(timeMs, point.timeMs))
        }
        known += recovered.configurations.filter { $0.index > recovered.snapshot?.index ?? 0 }.map(\.configuration)
        guard let last = known.last(where: { $0[identity.member] != nil }) else { return nil }
        try announce(last)
        let alone = last.reduced(to: identity.member)
        // The id changes first: after a crash between the two writes the member is cut off, but cannot lead.
        identity.cluster = cluster
        let renamed = try Storage.rewrite(recovered, in: directory, limits: limits) { $0.write(token: 1, identity: identity) }
        guard alone != known.last else { return renamed }
        let term = renamed.hardState.term.next
        let entry = Entry(term: term, index: renamed.lastIndex.next, kind: .configuration, timeMs: timeMs, data: alone.encode())
        return try Storage.rewrite(renamed, in: directory, limits: limits) {
            $0.write(token: 1, hardState: HardState(term: term, votedFor: identity.member), truncateFrom: nil, entries: [entry])
        }
    }
}
