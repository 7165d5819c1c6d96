import Base
import CLI
import Client
import Console
import GRPC
import Keyspace
import Synchronization
import Wire

// The checks before the way back changes anything on either side.
extension EtcdReturn {
    /// Returns the data in etcd that the operator must agree to lose, if any.
    func review(for goal: EtcdMirror.Goal?) async throws(ToolError) -> EtcdSurvey? {
        let status = try await ask("the store") { () throws(ClientError) in try await store.status() }
        claim = .newClaim(by: status.clusterID)
        try await requireOpenStore(for: goal)
        try await requireEtcdAuthentication()
        if goal == .switchOver, closedAt == 0, let refusal = try await refusalForWaiters() { throw refusal }
        guard !loss.acceptLoss, try await !wasClaimed(by: status.clusterID, at: 0) else { return nil }
        guard let found = try await surveyEtcd(against: closedAt) else { throw ToolError("the store was compacted: run the command again") }
        if found.isLossless { return nil }
        // A mirror that has caught up deletes its claim, which then remains in etcd's history.
        let etcdRevision = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdRevision() }
        for past in [found.lastWrite, etcdRevision - 1] where try await wasClaimed(by: status.clusterID, at: past) { return nil }
        return try await descendsFromEtcd(found) ? nil : found
    }

    private func requireEtcdAuthentication() async throws(ToolError) {
        guard try await ask("the store", { () throws(ClientError) in try await store.describeAuth().isOn }),
            try await !ask("etcd", { () throws(ClientError) in try await etcd.etcdAuthState().isOn })
        else { return }
        throw ToolError(
            "authentication is on in the store and off in etcd, so anybody could read the copied keys: nothing was changed",
            hint: "users are not copied: create them in etcd, run etcdctl auth enable, and pass --etcd-user root")
    }

    /// A waiter compares its own create revision with the others'. Those change in etcd, so even in the right order it could take the lock.
    func refusalForWaiters() async throws(ToolError) -> ToolError? {
        guard !loss.acceptLoss, try await !listLeases().isEmpty else { return nil }
        let queues = Mutex(LockQueues())
        let request = Wire.RangeRequest(.prefix(Bytes()), .keysAlone, at: closedAt)
        _ = try await ask("the store") { () throws(ClientError) in
            try await store.eachEntry(request) { entries in
                queues.withLock { queues in for entry in entries { queues.add(entry) } }
                return true
            }
        }
        guard let name = queues.withLock({ $0.contended }) else { return nil }
        return LossGuard.refusal(
            "the lock or election \(name.brief) has waiters, and could get two holders in etcd: the store still accepts writes",
            remedy: "stop the waiting clients until the switch-over is done")
    }

    private func wasClaimed(by cluster: ClusterID, at revision: UInt64) async throws(ToolError) -> Bool {
        do throws(ClientError) {
            return try await etcd.etcdEntry(claim.key, at: revision)?.isClaim(by: cluster) == true
        } catch {
            guard error.isCompacted else { throw ToolError(error, at: "etcd") }
            return false
        }
    }

    /// Whether the store had all of etcd's keys at the revision of etcd's last write.
    private func descendsFromEtcd(_ found: EtcdSurvey) async throws(ToolError) -> Bool {
        let current = try await present()
        guard current >= found.lastWrite else { return false }
        return try await surveyEtcd(against: found.lastWrite)?.isLossless ?? found.showsDescent(storeRevision: current)
    }
}
