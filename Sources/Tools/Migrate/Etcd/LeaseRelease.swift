import Base
import CLI
import Client
import Console
import EventLoop
import GRPC
import Keyspace

/// Releases each lease that the store holds since the switch-over, once its holder can no longer rely on etcd: the lease has expired
/// there, or etcd has been stopped for its time to live. If this process dies, the leases stay held.
struct LeaseRelease {
    let etcd: Client
    let store: Client
    /// The addresses that etcd's members advertised at the switch-over.
    let advertised: [Endpoint]

    /// An etcd that has been down for this long counts as stopped for good, whatever the time to live.
    private static let longestRestart = Interval.seconds(60)
    private static let pause = Interval.milliseconds(500)

    func run() async throws(ToolError) {
        var held = try await ask("the store") { () throws(ClientError) in try await store.leases() }
        var asksAt: [UInt64: Instant] = [:]
        var seenAt = Loop.now
        var knowsMembers = false
        var probe = makeProbe(adding: [])
        while !held.isEmpty {
            var free: Set<UInt64> = []
            if await probe.isEtcdStopped() {
                let downtime = Loop.now - seenAt
                free = Set(held.filter { downtime > min(.milliseconds($0.ttlMs), Self.longestRestart) + Self.pause }.map(\.id))
            } else {
                do throws(ToolError) {
                    if !knowsMembers {
                        let members = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdMembers() }
                        await probe.close()
                        probe = makeProbe(adding: members)
                        knowsMembers = true
                    }
                    for lease in try await etcd.etcdLeases(held.map(\.id).filter { asksAt[$0] ?? .zero <= Loop.now }) {
                        if lease.ttlMs == 0 { free.insert(lease.id) }
                        asksAt[lease.id] = Loop.now + .milliseconds(lease.leftMs)
                    }
                } catch {
                    writeErrors("waiting: \(error)\n")
                }
                seenAt = Loop.now
            }
            try await ask("the store") { () throws(ClientError) in try await store.release(Array(free)) }
            held.removeAll { free.contains($0.id) }
            do { try await Task.sleep(nanoseconds: Self.pause.nanoseconds) } catch {
                throw ToolError("interrupted: up to \(held.count) leases are still held", code: .noAnswer)
            }
        }
        await probe.close()
    }

    /// An advertised address may lead to another cluster. So it gets no password or token, and is only checked for refusing connections.
    private func makeProbe(adding members: [Endpoint]) -> Client {
        var options = etcd.options
        options.etcdLogin = nil
        return Client(endpoints: Array(Set(etcd.givenEndpoints + advertised + members)), options: options)
    }
}

extension Runner {
    /// Without `etcd`, releases all held leases at once.
    func releaseLeases(watching etcd: Client?, advertised: [Endpoint], _ loss: LossGuard) async -> Printed {
        let risk = "a lock that a client holds there could get a second holder here"
        do throws(ToolError) {
            if let etcd {
                if try await etcd.etcdTakesWrites() {
                    try loss.check("etcd takes writes, so \(risk)", remedy: "run --switch-over first, or stop every member of etcd")
                }
                try await LeaseRelease(etcd: etcd, store: client, advertised: advertised).run()
            } else if try await !Migrate.ask("the store", { () throws(ClientError) in try await client.leases() }).isEmpty {
                try loss.check("etcd may still be running, so \(risk)", remedy: "name etcd's members with --from-etcd to check that")
                try await Migrate.ask("the store") { () throws(ClientError) in try await client.releaseAllLeases() }
            }
            return Printed(line: style == .json ? "{}" : "no lease is held: each expires unless it is renewed here")
        } catch {
            return error.printed
        }
    }
}

extension Client {
    /// Tries a write whose condition cannot hold. False if etcd refuses it or does not answer.
    fileprivate func etcdTakesWrites() async throws(ToolError) -> Bool {
        if await isEtcdStopped() { return false }
        do throws(ClientError) {
            _ = try await changeEtcd([KeyChange(key: KeyEntry.claimKey, revision: 0, now: nil)], if: .newClaim(by: 0))
            return true
        } catch {
            guard !error.isAuthRefusal else { throw ToolError(error, at: "etcd") }
            return false
        }
    }

    static let leasesPerBatch = 5_000

    func releaseAllLeases() async throws(ClientError) {
        if try await hasMirrorAdditions() { try await release(try await leases().map(\.id)) }
    }

    fileprivate func release(_ ids: [UInt64]) async throws(ClientError) { try await send(ids) { $0.released = $1 } }

    func hold(_ ids: [UInt64]) async throws(ClientError) { try await send(ids) { $0.held = $1 } }

    private func send(_ ids: [UInt64], _ fill: (inout MirrorBatch, [UInt64]) -> Void) async throws(ClientError) {
        for first in stride(from: 0, to: ids.count, by: Self.leasesPerBatch) {
            var batch = MirrorBatch(after: 0)
            fill(&batch, Array(ids[first...].prefix(Self.leasesPerBatch)))
            _ = try await follow(batch)
        }
    }

    /// Asks for a hundred at a time.
    nonisolated func etcdLeases(_ ids: [UInt64]) async throws(ToolError) -> [Lease] {
        let atOnce = 100
        var found: [Lease] = []
        for first in stride(from: 0, to: ids.count, by: atOnce) {
            let calls = ids[first...].prefix(atOnce).map { id in
                Task { () async -> Result<Lease, ClientError> in
                    do throws(ClientError) { return .success(try await self.etcdLease(id)) } catch { return .failure(error) }
                }
            }
            for call in calls { found.append(try await Migrate.ask("etcd") { () throws(ClientError) in try await call.value.get() }) }
        }
        return found
    }
}
