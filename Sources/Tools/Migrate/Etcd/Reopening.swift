import Base
import CLI
import Client
import Console
import Keyspace
import Platform
import Wire

extension Runner {
    /// The store takes writes as it is, at a revision that no etcd has come to.
    func goOn(without etcd: Client?, _ loss: LossGuard) async -> Printed {
        do throws(ClientError) {
            let last = try await client.follow(MirrorBatch(after: 0))
            let cluster = try await client.status().clusterID
            do throws(ToolError) { try await requireUnused(etcd, by: cluster, loss) } catch { return error.printed }
            // An interrupted switch-over may have held them.
            try await client.releaseAllLeases()
            let now = wallMilliseconds()
            let revision = try await client.follow(MirrorBatch(after: last, end: RevisionClock.revision(after: last, at: now, nowMs: now)))
            guard style != .json else { return Printed(line: JSONText.of([("revision", revision), ("last", last)]).text) }
            return Printed(line: "the store accepts writes. It has etcd's data as of revision \(last), and continues at \(revision)")
        } catch {
            return printed(error)
        }
    }

    /// etcd must have stopped, or still be the target of an unfinished switch-over from this cluster.
    private func requireUnused(_ etcd: Client?, by cluster: ClusterID, _ loss: LossGuard) async throws(ToolError) {
        guard let etcd else {
            return try loss.check(
                "etcd may still take writes, which the store would lack", remedy: "name etcd's members with --from-etcd to check that")
        }
        if await etcd.isEtcdStopped() { return }
        var problem = "etcd is still running, and the store would lack its writes"
        do throws(ClientError) {
            // The new claim keeps that switch-over from finishing later.
            let change = KeyChange(key: KeyEntry.claimKey, revision: 0, now: .newClaim(by: cluster))
            if let claim = try await etcd.etcdEntry(KeyEntry.claimKey), claim.isClaim(by: cluster),
                try await etcd.changeEtcd([change], if: claim) != nil
            {
                return
            }
        } catch {
            problem = "etcd may still take writes from other hosts, which the store would lack: \(error)"
        }
        try loss.check(problem, remedy: "use --switch-over, or stop every member of etcd")
    }
}
