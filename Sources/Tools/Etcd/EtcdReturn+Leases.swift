import Base
import Client
import EventLoop
import Keyspace
import Wire

// The store's leases live in etcd under the same ids, and this process keeps them alive there.
extension EtcdReturn {
    /// Without a time to live when the lease has ended.
    func terms(of id: UInt64) async throws(Failure) -> Lease {
        if let lastLeases { return lastLeases[id] ?? Lease(id: id) }
        return try await ask("the store") { () throws(ClientError) in try await store.timeToLive(of: id).lease }
    }

    func noteLastLeases() async throws(Failure) {
        lastLeases = Dictionary(try await listLeases().map { ($0.id, $0) }) { first, _ in first }
    }

    private func listLeases() async throws(Failure) -> [Lease] {
        try await ask("the store") { () throws(ClientError) in try await store.leases() }
    }

    /// Keeps a lease alive in etcd, or grants it there.
    func keep(_ lease: Lease) async throws(Failure) {
        let known = leases[lease.id]
        let seconds = try await ask("etcd") { () throws(ClientError) in try await etcd.keepEtcdLease(lease.id) }
        // The store's client has granted this id again. etcd also raises a very short time to live, so each lease is corrected once.
        let isOther = seconds > 0 && seconds != lease.etcdSeconds && known?.ttlMs != lease.ttlMs
        if isOther { try await ask("etcd") { () throws(ClientError) in try await etcd.revokeEtcdLease(lease.id) } }
        if isOther || seconds == 0 {
            try await ask("etcd") { () throws(ClientError) in try await etcd.grantEtcdLease(lease) }
            // Its keys are gone in etcd.
            if isOther || known != nil { mustCompare = true }
        }
        leases[lease.id] = (lease.ttlMs, Loop.now)
    }

    /// Those that ended while etcd was closed are in the way: it answers a keep-alive of such a lease when it has removed it, which takes
    /// some seconds after it was opened.
    func takeOverLeases() async throws(Failure) {
        let patience = Loop.now + .seconds(30)
        while true {
            do throws(Failure) { return try await keepLeases() } catch {
                guard error.code == .noAnswer, Loop.now < patience else { throw error }
            }
        }
    }

    /// Keeps those alive whose time has come, and those that have changed. One round runs at a time.
    func keepLeases(all: Bool = false) async throws(Failure) {
        while isKeepingLeases, !Task.isCancelled { try? await Task.sleep(for: .milliseconds(10)) }
        isKeepingLeases = true
        defer { isKeepingLeases = false }
        let listed = try await listLeases()
        let ids = Set(listed.map(\.id))
        leases = leases.filter { ids.contains($0.key) }
        let due = listed.filter { lease in
            guard !all, let known = leases[lease.id] else { return true }
            return known.ttlMs != lease.ttlMs || Loop.now - known.keptAt > .milliseconds(lease.ttlMs / 3)
        }
        for first in stride(from: 0, to: due.count, by: Self.keptAtOnce) {
            try await together(due[first...].prefix(Self.keptAtOnce)) { lease throws(Failure) in try await self.keep(lease) }
        }
    }

    private static let keptAtOnce = 100

    /// Until it is cancelled or replaced.
    func keepOn() async {
        while !Task.isCancelled {
            try? await Task.sleep(nanoseconds: Self.leasePause.nanoseconds)
            // When it fails it is tried again, and a lease that has ended meanwhile is found out then.
            do throws(Failure) {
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
