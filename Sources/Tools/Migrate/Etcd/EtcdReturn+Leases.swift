import Base
import Client
import Console
import EventLoop
import Keyspace
import Wire

// The store's leases live in etcd under the same ids, and this process keeps them alive there.
extension EtcdReturn {
    /// Without a time to live when the lease has ended.
    func terms(of id: UInt64) async throws(ToolError) -> Lease {
        if let lastLeases { return lastLeases[id] ?? Lease(id: id) }
        return try await ask("the store") { () throws(ClientError) in try await store.timeToLive(of: id).lease }
    }

    func noteLastLeases() async throws(ToolError) {
        lastLeases = Dictionary(try await listLeases().map { ($0.id, $0) }) { first, _ in first }
    }

    func listLeases() async throws(ToolError) -> [Lease] {
        try await ask("the store") { () throws(ClientError) in try await store.leases() }
    }

    /// Keeps a lease alive in etcd, or grants it there. Returns its time to live in etcd, in seconds.
    @discardableResult
    func keep(_ lease: Lease) async throws(ToolError) -> UInt64 {
        var seconds = try await ask("etcd") { () throws(ClientError) in try await etcd.keepEtcdLease(lease.id) }
        if seconds == 0 {
            try await ask("etcd") { () throws(ClientError) in try await etcd.grantEtcdLease(lease) }
            seconds = lease.etcdSeconds
            // A known lease has ended in etcd, and its keys are missing there.
            if leases[lease.id] != nil { mustCompare = true }
        }
        leases[lease.id] = Loop.now + .milliseconds(seconds * 1000 / 3)
        return seconds
    }

    /// Retries at the start: etcd needs some seconds to remove leases that ended while it was closed, and answers no keep-alive for them.
    func takeOverLeases() async throws(ToolError) {
        let patience = Loop.now + .seconds(30)
        while true {
            do throws(ToolError) { return try await keepLeases() } catch {
                guard error.code == .noAnswer, Loop.now < patience else { throw error }
            }
        }
    }

    /// Sends the keep-alives that are due.
    private func keepLeases() async throws(ToolError) {
        let all = try await listLeases()
        let ids = Set(all.map(\.id))
        leases = leases.filter { ids.contains($0.key) }
        try await together(all.filter { leases[$0.id] ?? .zero <= Loop.now }) { lease throws(ToolError) in try await self.keep(lease) }
    }

    /// Gives etcd the leases of the closed store and no others, each with the full time to live that its holder was last promised.
    func handOverLeases() async throws(ToolError) {
        let last = lastLeases ?? [:]
        let ended = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdLeaseIDs() }.filter { last[$0] == nil }
        try await together(ended) { id throws(ToolError) in try await self.revoke(id) }
        try await together(Array(last.values)) { lease throws(ToolError) in
            let seconds = try await self.keep(lease)
            guard seconds < lease.etcdSeconds || seconds > max(lease.etcdSeconds, Self.longestRaisedSeconds) else { return }
            // A client has granted this id again, with another time to live.
            try await self.revoke(lease.id)
            try await self.keep(lease)
        }
    }

    /// etcd raises a time to live to one and a half election timeouts.
    private static let longestRaisedSeconds: UInt64 = 10

    /// The claim cannot guard this request, so it is made only at the switch-over and for a lease with very many keys.
    func revoke(_ id: UInt64) async throws(ToolError) {
        guard try await presentClaim() == claim.value else { throw Self.replaced }
        try await ask("etcd") { () throws(ClientError) in try await etcd.revokeEtcdLease(id) }
    }

    /// Keeps the leases alive until this task is cancelled, or another mirror claims etcd.
    func keepOn() async {
        while !Task.isCancelled {
            try? await Task.sleep(nanoseconds: Self.leasePause.nanoseconds)
            // When it fails it is tried again, and a lease that has ended meanwhile is found out then.
            do throws(ToolError) {
                let present = try await presentClaim()
                guard present == claim.value || isReleasing else {
                    isReplaced = true
                    return
                }
                try await keepLeases()
            } catch {
                if !Task.isCancelled { writeErrors("leases: \(error)\n") }
            }
        }
    }

    private static let leasePause = Interval.milliseconds(500)
}
