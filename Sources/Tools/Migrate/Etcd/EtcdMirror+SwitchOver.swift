import Base
import CLI
import Client
import Console
import EventLoop
import GRPC
import Keyspace
import Wire

// The beginning and the end of following.
extension EtcdMirror {
    /// Finds out where the store is, and whether it is this etcd that it follows.
    func begin() async throws(ToolError) {
        // Nothing is behind revision 0: this only asks.
        position = try await ask("the store") { () throws(ClientError) in try await store.follow(MirrorBatch(after: 0)) }
        try await compareCounts("was the store imported from a different etcd")
        try await bringUsers(isLast: false)
        try await bringLeases()
    }

    func requireAdditions(to purpose: String) async throws(ToolError) {
        guard try await ask("the store", { () throws(ClientError) in try await store.hasMirrorAdditions() }) else {
            throw ToolError("the store needs feature level 18 to \(purpose)", hint: "run: swiftwater upgrade finalize")
        }
    }

    /// As many keys on both sides at the store's revision.
    private func compareCounts(_ question: String) async throws(ToolError) {
        let revision = position
        let theirs = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdExtent(at: revision) }
        newest = max(newest, theirs.revision)
        let own = try await ask("the store") { () throws(ClientError) in try await store.count(of: .prefix(Bytes()), at: revision) }
        guard own == theirs.count else {
            throw ToolError("at revision \(revision) etcd has \(theirs.count) keys, and the store has \(own): \(question)?")
        }
    }

    func extent() async throws(ToolError) -> Wire.Etcd.Extent {
        try await ask("etcd") { () throws(ClientError) in try await etcd.etcdExtent() }
    }

    /// A lease without keys stands in no change. `comparingAll`: also corrects a lease whose id was granted again with another time to live.
    private func bringLeases(comparingAll: Bool = false) async throws(ToolError) {
        let theirs = Set(try await ask("etcd") { () throws(ClientError) in try await etcd.etcdLeaseIDs() })
        let known = try await ask("the store") { () throws(ClientError) in try await store.leases() }
        let own = Dictionary(known.map { ($0.id, $0.ttlMs) }) { first, _ in first }
        let asked = try await etcd.etcdLeases(Array(comparingAll ? theirs : theirs.subtracting(own.keys)))
        var changed =
            own.keys.filter { !theirs.contains($0) }.map { Lease(id: $0) } + asked.filter { $0.ttlMs > 0 && $0.ttlMs != own[$0.id] }
        leases = theirs.union(own.keys)
        while !changed.isEmpty {
            let batch = MirrorBatch(after: position, leases: Array(changed.prefix(Client.leasesPerBatch)))
            changed.removeFirst(batch.leases.count)
            _ = try await ask("the store") { () throws(ClientError) in try await store.follow(batch) }
        }
    }

    /// etcd goes on answering keep-alives while it refuses writes. Returns how many leases are held.
    private func holdLeases() async throws(ToolError) -> Int {
        let ids = try await ask("the store") { () throws(ClientError) in try await store.leases() }.map(\.id)
        if !ids.isEmpty { try await requireAdditions(to: Self.holdingPurpose) }
        try await ask("the store") { () throws(ClientError) in try await store.hold(ids) }
        return ids.count
    }

    private static let holdingPurpose = "keep leases alive that are still renewed in etcd"
    /// How far the store may be behind when etcd is closed.
    private static let mostBehind: UInt64 = 500
    private static let mostRounds = 20

    func switchOver() async throws(ToolError) -> Printed {
        if !leases.isEmpty { try await requireAdditions(to: Self.holdingPurpose) }
        let members = try await ask("etcd") { () throws(ClientError) in try await etcd.etcdMembers() }
        // Always once, so that a full store or a large revision shows while etcd is still open.
        for round in 0..<Self.mostRounds {
            let newest = try await extent().revision
            guard round == 0 || newest > position + Self.mostBehind else { break }
            try await follow(to: newest)
        }
        guard !Task.isCancelled else { throw ToolError("interrupted: etcd still accepts writes", code: .noAnswer) }
        let began = Loop.now
        let held: Int
        do throws(ToolError) {
            let last = try await ask("etcd") { () throws(ClientError) in try await etcd.fenceEtcd() }
            try await follow(to: last)
            if isOver { return printed("the store already accepts writes") }
            guard position == last else { throw ToolError("interrupted at revision \(position) of \(last)", code: .noAnswer) }
            try await bringLeases(comparingAll: true)
            try await compareCounts("has etcd lost a change")
            try await bringUsers(isLast: true)
            held = try await holdLeases()
            try await endFollowing()
        } catch {
            var failure = error
            failure.hint = """
                both etcd and the store may now refuse writes: run the command again, or reopen etcd with etcdctl alarm disarm
                """
            throw failure
        }
        return instructions(after: (Loop.now - began).milliseconds, held: held, members)
    }

    /// Starts the release of held leases, and tells the operator what is left to do.
    private func instructions(after milliseconds: UInt64, held: Int, _ members: [Endpoint]) -> Printed {
        let next = "give all clients the new addresses, then stop etcd on every member. Until it stops, etcd answers reads with stale data"
        var lines = [
            "switched over at revision \(position): the store accepts writes, and etcd refuses them",
            "writes were unavailable for \(milliseconds) ms", "NEXT: \(next)",
        ]
        var process: Int32 = 0
        if held > 0 {
            lines.append("leases held: \(held). They do not expire here while their holders can still renew them in etcd")
            do throws(ToolError) {
                process = try startRelease(members)
                lines.append("background process \(process) releases each one when it expires in etcd or etcd has stopped, and then exits")
            } catch {
                writeErrors("swiftwater: cannot start the background process that releases leases: \(error)\n")
            }
            lines.append("once etcd is stopped, release any remaining leases: repeat this command with --release-leases for --switch-over")
        }
        return printed(
            lines.joined(separator: "\n"),
            [("milliseconds", milliseconds), ("held_leases", held), ("release_process", Int(process)), ("next", next)])
    }

    private func endFollowing() async throws(ToolError) {
        do throws(ClientError) {
            _ = try await store.follow(MirrorBatch(after: position, end: position))
        } catch {
            // An earlier attempt has ended it, whose answer was lost.
            if case .rejected(let status) = error.kind, status.code == .failedPrecondition { return }
            throw ToolError("the store: \(error)", code: .noAnswer)
        }
    }
}
