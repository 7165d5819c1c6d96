import Base
import Client
import EventLoop
import GRPC
import Keyspace
import Server
import Wire

// The beginning and the end of following.
extension EtcdMirror {
    /// Finds out where the store is, and whether it is this etcd that it follows.
    func begin() async throws(Failure) {
        // Nothing is behind revision 0: this only asks.
        position = try await ask("the store") { () throws(ClientError) in try await store.follow(MirrorBatch(after: 0)) }
        try await compareCounts("is it another etcd than the store was made from")
        try await bringLeases()
    }

    /// As many keys on both sides at the store's revision.
    private func compareCounts(_ question: String) async throws(Failure) {
        let revision = position
        let theirs = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdExtent(at: revision) }
        newest = max(newest, theirs.revision)
        let own = try await ask("the store") { () throws(ClientError) in try await store.count(of: .prefix(Bytes()), at: revision) }
        guard own == theirs.count else {
            throw Failure("at revision \(revision) etcd has \(theirs.count) keys, and the store has \(own): \(question)?")
        }
    }

    func extent() async throws(Failure) -> Wire.Etcd.Extent {
        try await ask("etcd") { () throws(ClientError) in try await etcd.etcdExtent() }
    }

    /// A lease without keys stands in no change. `comparingAll`: also corrects a lease whose id was granted again with another time to live.
    private func bringLeases(comparingAll: Bool = false) async throws(Failure) {
        let theirs = Set(try await ask("etcd") { () throws(ClientError) in try await etcd.etcdLeaseIDs() })
        let known = try await ask("the store") { () throws(ClientError) in try await store.leases() }
        let own = Dictionary(known.map { ($0.id, $0.ttlMs) }) { first, _ in first }
        let asked = try await etcdLeases(Array(comparingAll ? theirs : theirs.subtracting(own.keys)))
        var changed =
            own.keys.filter { !theirs.contains($0) }.map { Lease(id: $0) } + asked.filter { $0.ttlMs > 0 && $0.ttlMs != own[$0.id] }
        leases = theirs.union(own.keys)
        while !changed.isEmpty {
            let batch = MirrorBatch(after: position, leases: Array(changed.prefix(Self.batchLeases)))
            changed.removeFirst(batch.leases.count)
            _ = try await ask("the store") { () throws(ClientError) in try await store.follow(batch) }
        }
    }

    /// Asks for many at a time: nobody can write meanwhile.
    private func etcdLeases(_ ids: [UInt64]) async throws(Failure) -> [Lease] {
        var found: [Lease] = []
        for first in stride(from: 0, to: ids.count, by: Self.leasesAtOnce) {
            let calls = ids[first...].prefix(Self.leasesAtOnce).map { id in
                Task { [etcd] () async -> Result<Lease, ClientError> in
                    do throws(ClientError) { return .success(try await etcd.etcdLease(id)) } catch { return .failure(error) }
                }
            }
            for call in calls { found.append(try await ask("etcd") { () throws(ClientError) in try await call.value.get() }) }
        }
        return found
    }

    private static let leasesAtOnce = 100
    private static let batchLeases = 5_000
    /// How far the store may be behind when etcd is closed.
    private static let mostBehind: UInt64 = 500
    private static let mostRounds = 20

    func switchOver() async throws(Failure) -> Printed {
        for _ in 0..<Self.mostRounds {
            let newest = try await extent().revision
            guard newest > position + Self.mostBehind else { break }
            try await follow(to: newest)
        }
        let began = Loop.now
        do throws(Failure) {
            let last = try await ask("etcd") { () throws(ClientError) in try await etcd.fenceEtcd() }
            try await follow(to: last)
            if isOver { return printed("the store took writes already") }
            guard position == last else { throw Failure("it was ended at revision \(position) of \(last)", code: .noAnswer) }
            try await bringLeases(comparingAll: true)
            try await compareCounts("has etcd lost a change")
            try await endFollowing()
        } catch {
            var failure = error
            failure.hint = """
                etcd may refuse writes by now, and the store does not take them yet: do this again, or open etcd with etcdctl alarm disarm
                """
            throw failure
        }
        let took = (Loop.now - began).milliseconds
        return printed(
            """
            switched over at revision \(position): the store takes writes, and etcd refuses them
            nobody could write for \(took) ms. Give all clients the new addresses; they go on from the revisions that they know
            """, [("milliseconds", took)])
    }

    private func endFollowing() async throws(Failure) {
        do throws(ClientError) {
            _ = try await store.follow(MirrorBatch(after: position, end: position))
        } catch {
            // An earlier attempt has ended it, whose answer was lost.
            if case .rejected(let status) = error.kind, status.code == .failedPrecondition { return }
            throw Failure("the store: \(error)", code: .noAnswer)
        }
    }
}

extension Runner {
    /// The store takes writes as it is, at a revision that no etcd has come to.
    func goOnWithoutEtcd() async -> Printed {
        do throws(ClientError) {
            let last = try await client.follow(MirrorBatch(after: 0))
            let revision = try await client.follow(MirrorBatch(after: last, end: max(wallMilliseconds() * 1000, last + 1)))
            guard style != .json else { return Printed(line: JSONText.of([("revision", revision), ("last", last)]).text) }
            return Printed(line: "the store takes writes. It has what etcd held at revision \(last), and goes on at \(revision)")
        } catch {
            return printed(error)
        }
    }
}
