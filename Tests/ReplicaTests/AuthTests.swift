import Admission
import Base
import Consensus
import Testing

@testable import Keyspace
@testable import Replica
@testable import Watch

private func setting(_ key: Bytes, session: UInt64 = 0) -> Request.Body {
    .write(Command.single(.set(key: key, value: .data("v"))).encode(), session: session, sequence: session == 0 ? 0 : 1)
}

/// The watches of a member whose turns have little time: to judge a watch is one unit of `work`.
private struct Screened: ~Copyable {
    var keyspace: Keyspace
    var watchers = WatchSet(WatchLimits())

    init() throws { keyspace = try Keyspace(after: beginning) }

    mutating func turn(_ inputs: [WatchInput] = [], work: Int = 2) -> [WatchNews] {
        var news: [WatchNews] = []
        watchers.workPerTurn = work
        watchers.step(inputs, keyspace, now: .zero, isFollowing: true, lagsByDisk: false, into: &news)
        return news
    }
}

extension WatchInput {
    /// Each user has one stream.
    fileprivate static func watch(_ id: UInt64, _ prefix: Bytes, by caller: Caller) -> WatchInput {
        var options = WatchOptions(by: caller)
        options.stream = caller == ann ? 1 : 2
        return .begin(WatchID(id), WatchRequest(.prefix(prefix)), from: 2, options)
    }

    fileprivate static func progress(of id: UInt64) -> WatchInput { .progress(of: WatchID(id), through: 1) }
}

@Suite("Users and roles")
struct AuthTests {
    @Test("a write behind the entry that takes its right away is applied nowhere, though the leader let it into the log")
    func oneIndex() {
        let (cluster, leader, _) = VirtualCluster.withUsers()
        let before = cluster.ask(leader, setting("a/before"), by: ann)
        _ = cluster.ask(leader, .change(.user("ann", .revoke(role: "app"))), by: root)
        let after = cluster.ask(leader, setting("a/after"), by: ann)
        #expect(cluster.answer(to: before, at: leader)?.outcome?.result == .single(.set))
        #expect(cluster.answer(to: after, at: leader)?.outcome?.result == .refused(.denied))
        cluster.run(for: .seconds(1))
        #expect(cluster.members.map { $0.replica!.replica.revision } == [2, 2, 2])
    }

    @Test("a follower passes its caller on, and what is refused costs no entry")
    func forwarded() {
        let (cluster, leader, follower) = VirtualCluster.withUsers()
        #expect(cluster.outcome(setting("a/1"), by: ann, at: follower) == .single(.set))
        let last = cluster[leader].replica!.replica.view.lastIndex
        #expect(cluster.outcome(setting("b"), by: ann, at: follower) == .refused(.denied))
        #expect(cluster.outcome(setting("a/1"), by: .anonymous, at: follower) == .refused(.anonymous))
        #expect(cluster.outcome(setting("a/1"), by: Caller(token: "ann"), at: follower) == .refused(.unknownCaller))
        #expect(cluster.outcome(.change(.disable), by: ann, at: follower) == .refused(.denied))
        #expect(cluster[leader].replica!.replica.view.lastIndex == last)
    }

    @Test("a repeat gets its first answer after the right is gone, and another user gets nothing out of the session")
    func sessions() {
        let (cluster, leader, _) = VirtualCluster.withUsers()
        guard case .session(let id) = cluster.outcome(.openSession(), by: ann, at: leader) else { return #expect(Bool(false)) }
        #expect(cluster.outcome(setting("a/1", session: id), by: ann, at: leader) == .single(.set))
        _ = cluster.outcome(.change(.role("app", .delete)), by: root, at: leader)
        #expect(cluster.outcome(setting("a/1", session: id), by: ann, at: leader) == .single(.set))
        let foreign = Outcome.Result.failed(OperationFailure(operation: 0, reason: .sessionExpired(session: id)))
        #expect(cluster.outcome(setting("a/1", session: id), by: bob, at: leader) == foreign)
    }

    @Test("a member shows nothing of its log behind an entry that turns authentication on, until it has applied that")
    func unappliedLog() {
        let (cluster, leader, _) = VirtualCluster.withUsers(beginning.dropLast())
        let last = cluster[leader].replica!.replica.view.lastIndex
        cluster.isolate(leader)
        for body in [.change(.enable), setting("secret"), setting("secret")] { _ = cluster.ask(leader, body, by: root) }
        #expect(cluster.run { cluster[leader].replica!.replica.view.durableIndex == last.advanced(by: 3) })
        for (from, shown) in [(last, [last]), (last.advanced(by: 2), [])] {
            let read = cluster.answer(to: cluster.ask(leader, .log(from: from, maxBytes: 1 << 20)), at: leader)
            #expect((try? read?.log.get().entries.map(\.index)) == shown)
        }
    }

    @Test("a watch ends before it hears of a write that is applied in the same turn as the loss of its right")
    func watches() throws {
        var member = try Screened()
        #expect(member.turn([.watch(1, "a/", by: ann)], work: 100).map(\.ending) == [nil])
        try member.keyspace.apply(.auth, AuthChange.role("app", .revoke(.prefix("a/"))).encode())
        try member.keyspace.apply(.command, Command.single(.set(key: "a/1", value: .data("v"))).encode())
        #expect(member.turn(work: 100).map(\.ending) == [.forbidden(.denied)])
    }

    @Test("a watch is judged when it has news: a quiet one ends within ten seconds, and a permitted one is not held up")
    func manyWatches() {
        let (cluster, leader, _) = VirtualCluster.withUsers()
        let member = cluster[leader]
        member.turn.watches = (0..<3_000).map {
            .watch($0, $0 < 2_500 ? "a/busy" : "a/quiet", by: $0 == 0 ? root : ann)
        }
        cluster.run(for: .milliseconds(100))
        cluster.ask(leader, .change(.role("app", .revoke(.prefix("a/")))), by: root)
        cluster.ask(leader, setting("a/busy"), by: root)
        cluster.run(for: .milliseconds(20))
        #expect(member.replica!.replica.watcherCount == 501)
        #expect(cluster.run(for: .seconds(10)) { member.replica!.replica.watcherCount == 1 })
        #expect(member.news.filter { !$0.changes.isEmpty }.flatMap(\.watchers) == [WatchID(0)])
    }

    @Test("news waits while its watches are judged over several turns, and changes of users do not make it wait for ever")
    func heldNews() throws {
        var member = try Screened()
        var told = member.turn((0..<10).map { .watch($0, $0 == 7 ? "b/" : "a/", by: ann) })
        // Its number is in use again before the old news is told.
        told += member.turn([.end(WatchID(9)), .watch(9, "b/", by: ann)])
        for number in 0..<10 {
            try member.keyspace.apply(.auth, AuthChange.role(Bytes(utf8: "r\(number)"), .add).encode())
            told += member.turn()
        }
        #expect(!member.watchers.hasMore)
        #expect(told.filter { $0.ending == nil }.flatMap(\.watchers).sorted() == [0, 1, 2, 3, 4, 5, 6, 8].map { WatchID($0) })
        #expect(told.filter { $0.ending == .forbidden(.denied) }.flatMap(\.watchers).sorted() == [WatchID(7), WatchID(9)])
    }

    @Test("a user's watches that wait for their verdicts hold up no other user, and miss no change")
    func heldNewsOfOneUser() throws {
        var member = try Screened()
        try member.keyspace.apply(.auth, AuthChange.user("bob", .grant(role: "app")).encode())
        var told = member.turn((0..<20).map { .watch($0, "a/", by: ann) } + [.watch(20, "a/", by: bob)])
        for _ in 0..<3 {
            try member.keyspace.apply(.command, Command.single(.set(key: "a/1", value: .data("v"))).encode())
            told += member.turn([.ready(WatchID(19))])
        }
        func revisions(_ id: UInt64) -> [UInt64] { told.filter { $0.watchers.contains(WatchID(id)) }.flatMap(\.changes).map(\.revision) }
        #expect(revisions(20).count == 3 && revisions(19).isEmpty)
        let answers = member.turn([.progress(of: 0), .progress(of: 20)])
        #expect(answers.filter(\.isCommon).map(\.watchers) == [[WatchID(20)]])
        told += answers
        for _ in 0..<20 { told += member.turn() }
        #expect((0..<20).allSatisfy { revisions($0) == revisions(20) })
    }

    @Test("a progress report that would pass held news follows it")
    func progressAfterHeldNews() throws {
        var member = try Screened()
        _ = member.turn((0..<20).map { .watch($0, "a/", by: ann) }, work: 1_000)
        try member.keyspace.apply(.auth, AuthChange.role("other", .add).encode())
        try member.keyspace.apply(.command, Command.single(.set(key: "a/1", value: .data("v"))).encode())
        var told = member.turn([.progress(of: 0)])
        #expect(!told.contains { $0.isCommon })
        for _ in 0..<40 { told += member.turn() }
        #expect(told.count(where: \.isCommon) == 1 && told.last?.isCommon == true)
        #expect(told.filter { !$0.changes.isEmpty }.flatMap(\.watchers).count == 20)
    }

    @Test("a turn tells little held news, though its watches are quickly judged", arguments: [(1, 40), (64_000, 1)])
    func heldNewsInSlices(valueSize: Int, told: Int) throws {
        var member = try Screened()
        _ = member.turn((0..<100).map { .watch($0, "a/", by: ann) }, work: 1_000)
        try member.keyspace.apply(.auth, AuthChange.role("other", .add).encode())
        try member.keyspace.apply(
            .command, Command.single(.set(key: "a/1", value: .data(Bytes(Array(repeating: 0, count: valueSize))))).encode())
        #expect(member.turn(work: 0).isEmpty)
        #expect(member.turn(work: 1_000).count <= told && member.watchers.hasMore)
    }

    @Test("a turn without time to judge answers a question for progress, if simple rights allow it")
    func progressWithoutTime() throws {
        var member = try Screened()
        try member.keyspace.apply(.auth, AuthChange.user("bob", .grant(role: "app")).encode())
        _ = member.turn([.watch(1, "a/", by: ann), .watch(2, "a/", by: bob)])
        try member.keyspace.apply(.auth, AuthChange.user("bob", .revoke(role: "app")).encode())
        let answers = member.turn([.progress(of: 1), .progress(of: 2)], work: 0)
        #expect(answers.map(\.watchers) == [[WatchID(1)]])
    }

    @Test("a repeat gets its first answer without an entry, so its command tells nothing about other keys")
    func repeatIsNotProposed() {
        let (cluster, leader, _) = VirtualCluster.withUsers()
        guard case .session(let session)? = cluster.outcome(.openSession(), by: ann, at: leader) else {
            Issue.record("no session was opened")
            return
        }
        let first = cluster.outcome(setting("a/1", session: session), by: ann, at: leader)
        let applied = cluster[leader].replica!.replica.appliedIndex
        #expect(cluster.outcome(setting("secret", session: session), by: ann, at: leader) == first)
        #expect(cluster[leader].replica!.replica.appliedIndex == applied)
    }

    @Test("a lookup in each of a user's roles counts as work, though it never makes an entry too intricate")
    func manyRoles() throws {
        let keyspace = try Keyspace(after: beginning + hundredRoles)
        let command = Command.transaction(Transaction(Array(repeating: .get(key: "a/1"), count: 1_000)))
        var (all, some) = (Lookups(), Lookups(upTo: 200))
        #expect(keyspace.refusal(to: ann, lookups: &all, unless: command.allRights) == nil && all.work == 100_000)
        #expect(keyspace.refusal(to: ann, lookups: &some, unless: command.allRights) != nil && some.isOverLimit && some.work == 201)
    }

    @Test("a user who fills the table of tokens loses its own, whoever signs in next", arguments: [.boundedPast, FeatureLevel.fairTokens])
    func fullTable(level: FeatureLevel) throws {
        var table = try Keyspace(after: beginning).auth
        let (old, generation) = (Caller(token: "old"), table.generation)
        let flood = (1..<TokenTable.capacity).map { number in
            [UInt64(number), 0].withUnsafeBytes { TokenTable.Token(digest: Caller(decoding: $0), user: bob, usedAt: 1) }
        }
        table.tokens = TokenTable((flood + [TokenTable.Token(digest: old, user: ann, usedAt: 0)]).sorted { $0.digest < $1.digest })
        try table.apply(.signIn(user: "root", hash: "r", token: Caller(token: "new")), timeMs: 60_000, at: level)
        #expect(table.hasToken(Caller(token: "new")) && table.tokens.tokens.count <= TokenTable.capacity)
        #expect(table.hasToken(old) == (level == .fairTokens) && table.hasToken(old) == (table.generation > generation))
    }

    @Test("a range over many permissions is allowed, and a request with very many of them is refused as too intricate")
    func intricate() throws {
        let tiles = (1..<200 as Range<UInt8>).map {
            AuthChange.role("app", .grant(Permission(.read, .span(from: [1, $0], before: [1, $0 + 1]))))
        }
        var changes = beginning + [.role("odd", .add), .user("ann", .grant(role: "odd"))]
        for case (let place, .role(let name, let grant)) in tiles.enumerated() {
            changes.append(.role(place % 2 == 0 ? name : "odd", grant))
        }
        let keyspace = try Keyspace(after: changes)
        let across = Condition(.span(from: [1, 1], before: [1, 200]), .equal, .version(0))
        let refusals = [1, 1_000].map { count in
            let command = Command.transaction(Transaction(if: Array(repeating: across, count: count), []))
            var lookups = Lookups()
            return keyspace.refusal(to: ann, lookups: &lookups, unless: command.allRights)
        }
        #expect(refusals == [nil, .tooIntricate])
    }

    @Test("costly rights are judged over several turns, and simple ones do not wait for them", arguments: [false, true])
    func costlyRights(writes: Bool) {
        let keys = (0..<100).map { Bytes(utf8: "k\($0)/") }
        let (cluster, leader, _) = VirtualCluster.withUsers(
            beginning + keys.map { .role("app", .grant(Permission(.readWrite, .prefix($0)))) })
        guard case .lease(let lease)? = cluster.outcome(.grantLease(ttlMs: 60_000), by: ann, at: leader) else {
            Issue.record("no lease was granted")
            return
        }
        func attaching(_ keys: [Bytes]) -> Request.Body {
            let operations = keys.map { Operation.setLeased(key: $0, value: .data("v"), lease: .granted(id: lease.id)) }
            return .write(Command.transaction(Transaction(operations)).encode(), session: 0, sequence: 0)
        }
        _ = cluster.outcome(attaching(keys), by: ann, at: leader)
        cluster[leader].turnTime = .milliseconds(1)
        let costly = (0..<200).map { _ in cluster.ask(leader, writes ? attaching(["a/1"]) : .lease(.keepAlive(lease.id)), by: ann) }
        let simple = cluster.ask(leader, .read(.single(.get(key: "a/1")), .linearizable), by: ann)
        let other = cluster.ask(leader, .read(.single(.range(RangeQuery(.prefix("k")))), .linearizable), by: root)
        // Its refusal for its size would tell how long the value of b is.
        let long = Operation.append(key: "b", suffix: Bytes([UInt8](repeating: 0, count: Limits().valueSize + 1)))
        let probe = Transaction([.setLeased(key: "a/1", value: .data("v"), lease: .granted(id: lease.id)), long])
        let probing = cluster.ask(leader, .write(Command.transaction(probe).encode(), session: 0, sequence: 0), by: ann)
        let answered = { costly.count { cluster[leader].answers[$0]?.outcome != nil } }
        #expect(cluster.run { answered() > 0 })
        #expect(answered() < 100 && cluster[leader].answers[simple]?.outcome != nil)
        #expect(cluster.answer(to: other, at: leader)?.outcome != nil && answered() < 150)
        #expect(cluster.answer(to: probing, at: leader)?.outcome?.result == .refused(.denied))
        #expect(cluster.run { answered() == 200 })
        #expect(costly.allSatisfy { if case .failed? = cluster[leader].answers[$0]?.outcome?.result { false } else { true } })
    }

    @Test("a token ends 12 hours of the log's time after its last renewal, and with its password")
    func tokens() throws {
        let (used, idle) = (Caller(token: "used"), Caller(token: "idle"))
        var keyspace = try Keyspace(after: beginning + [used, idle].map { .signIn(user: "ann", hash: "a", token: $0) })
        try keyspace.apply(.auth, AuthChange.renew([used]).encode(), hour: 12)
        #expect(keyspace.auth[idle]?.name == "ann")
        try keyspace.apply(.noOperation, hour: 14)
        #expect([keyspace.auth[idle]?.name, keyspace.auth[used]?.name] == [nil, "ann"])
        try keyspace.apply(.auth, AuthChange.user("ann", .setPassword(hash: "new")).encode(), hour: 14)
        #expect(keyspace.auth[used] == nil)
        var table = keyspace.auth
        #expect(throws: AuthRefusal.wrongPassword) { try table.apply(.signIn(user: "ann", hash: "a", token: used), timeMs: 0) }
    }

    @Test("a snapshot keeps users, roles, tokens and the owners of sessions; a restored backup has no tokens", arguments: [64, 4_096])
    func snapshot(chunkBytes: Int) throws {
        let token = Caller(token: "t")
        let more: [AuthChange] = [
            .signIn(user: "ann", hash: "a", token: token), .user("ann", .limit(Quota(requests: 5, bytes: 6))),
            .role("app", .administer(true)),
        ]
        var keyspace = try Keyspace(after: beginning + more)
        try keyspace.apply(.openSession, SessionLimits().encode(), by: token)
        var encoder = SnapshotEncoder(keyspace.frozen(), term: 1, configurationIndex: 1, configuration: Bytes(), chunkBytes: chunkBytes)
        var decoder = SnapshotDecoder()
        while let chunk = encoder.next() { try decoder.feed(chunk) }
        var restored = try decoder.finish()
        let (old, new, owners) = (keyspace.auth, restored.auth, restored.contents.sessions.sessions.map(\.owner))
        #expect(new.isOn && new.users == old.users && new.roles == old.roles && new.tokens == old.tokens)
        #expect(owners == [ann])
        restored.beginAnew(at: 1_000, revision: 1_000)
        #expect(restored.auth[token] == nil)
    }

    @Test("a change is read as it was written, and no shorter part of it is one")
    func encoding() throws {
        for change in beginning + [.renew([ann, bob]), .signOut(token: ann), .role("r", .revoke(.span(from: "a", before: nil))), .disable] {
            let bytes = change.encode()
            #expect(try AuthChange(decoding: bytes, version: 1) == change)
            for count in 0..<bytes.count { #expect((try? AuthChange(decoding: bytes[0..<count], version: 1)) == nil) }
        }
    }
}
