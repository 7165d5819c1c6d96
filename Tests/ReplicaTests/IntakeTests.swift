import Admission
import Base
import Consensus
import Keyspace
import Node
import Replica
import Testing

@Suite("Requests on their way through the scheduler")
struct IntakeTests {
    private let cluster = VirtualCluster(3)
    private let flooder = Flow(tenant: 10, connection: 1)
    private let other = Flow(tenant: 11, connection: 2)

    /// Three members with 16 places for requests, and room in the log for one large write.
    private func start() -> (leader: VirtualMember, follower: VirtualMember) {
        for member in cluster.members {
            member.limits.maxRequests = 16
            member.nodeLimits.scheduler.workInLog = 2_000
            member.start(now: cluster.now)
        }
        let leader = cluster.electLeader()
        cluster.run(for: .seconds(1))
        return (leader, cluster[leader.number % 3 + 1])
    }

    private func write(_ command: Command, session: UInt64 = 0, sequence: UInt64 = 0) -> Request.Body {
        .write(command.encode(), session: session, sequence: sequence)
    }

    private func sets(_ count: Int) -> Command {
        .transaction(Transaction((0..<count).map { .set(key: Bytes(utf8: "k\($0)"), value: .data("v")) }))
    }

    private var put: Request.Body { write(.single(.set(key: "a", value: .data("v")))) }

    private func flood(_ member: VirtualMember, _ count: Int, with body: Request.Body) -> [RequestID] {
        (0..<count).map { _ in cluster.ask(member.number, body, from: flooder) }
    }

    private func revisions(_ ids: [RequestID], at member: VirtualMember) throws -> [UInt64] {
        try ids.map { try #require(cluster.answer(to: $0, at: member.number)?.outcome).revision }
    }

    private func counts(_ member: VirtualMember) -> AdmissionStatistics { member.replica!.node.admission }

    @Test("overload delays first, and then refuses only the client that causes it")
    func overload() throws {
        let (leader, _) = start()
        let many = flood(leader, 60, with: put)
        let unlock = cluster.ask(leader.number, write(.single(.delete(key: "lock"))), from: flooder, isUrgent: true)
        let keepAlive = cluster.ask(leader.number, .lease(.keepAlive(1)), from: flooder)
        let bystander = cluster.ask(leader.number, put, from: other)
        let served = try revisions(Array(many[..<32]), at: leader)
        #expect(served == served.sorted() && leader.queued == Set(many[16..<32] + [bystander]))
        #expect(many[32...].allSatisfy { leader.answers[$0]?.failure == .tooManyWaiting })
        #expect(try revisions([unlock, keepAlive, bystander], at: leader).allSatisfy { $0 < served[18] })
        #expect(counts(leader)[.normal].refusals == 28 && counts(leader)[.normal].depth == 0)
    }

    @Test("writes that wait for stalled disks keep no read out", arguments: [true, false])
    func readsDuringStall(atLeader: Bool) {
        let (leader, follower) = start()
        let asked = atLeader ? leader : follower
        for member in cluster.members { member.isDiskHung = true }
        let writes = flood(asked, 20, with: put)
        for _ in 0..<2 {
            let read = cluster.ask(asked.number, .read(.single(.get(key: "a")), .linearizable), from: other)
            #expect(cluster.answer(to: read, at: asked.number, within: .milliseconds(1_500))?.outcome != nil)
        }
        #expect(writes.allSatisfy { asked.answers[$0] == nil })
    }

    @Test("a flood of keep-alives waits, and takes no place from other requests")
    func keepAlives() throws {
        let (leader, _) = start()
        let many = flood(leader, 30, with: .lease(.keepAlive(1)))
        _ = try revisions(many + flood(leader, 16, with: put), at: leader)
        #expect(leader.queued == Set(many[2...]))
    }

    @Test("an update by Kubernetes starts at once while other writes wait for the log", arguments: [100, 2 << 10, 8 << 10, 40 << 10])
    func update(bytes: Int) throws {
        let (leader, follower) = start()
        let value = Value.data(Bytes([UInt8](repeating: 1, count: bytes)))
        let stored = try revisions([cluster.ask(leader.number, write(.single(.set(key: "pod", value: value))))], at: leader)[0]
        cluster.run(for: .seconds(1))
        let update = Transaction(
            if: [Condition(.key("pod"), .equal, .modified(stored))], [.put(KeyPut("pod", value))],
            otherwise: [.range(RangeQuery(.key("pod")))])
        let others = flood(leader, 8, with: write(sets(100))) + flood(leader, 8, with: write(sets(50)))
        // The second one finds a conflict.
        let asked = [leader, follower].map { ($0, cluster.ask($0.number, write(.transaction(update)), from: flooder)) }
        _ = try revisions(others, at: leader)
        for (member, id) in asked {
            #expect(member.answers[id]?.outcome != nil && !member.queued.contains(id) && counts(member).allowanceRetries == 0)
        }
        #expect(counts(leader)[.normal].delayed == 7 && counts(leader)[.bulk].delayed == 7)
    }

    @Test("a write whose allowance was too small is proposed again, and its client sees one answer")
    func allowance() throws {
        let (leader, follower) = start()
        cluster.ask(leader.number, write(sets(300)))
        let deletion = cluster.ask(follower.number, write(.single(.deleteRange(.prefix("k")))))
        let outcome = try #require(cluster.answer(to: deletion, at: follower.number)?.outcome)
        #expect(outcome.neededAllowance == nil && leader.replica!.replica.storeCounts.keys == 0)
        #expect(counts(follower).allowanceRetries > 0 && counts(leader).allowanceRetries == 0)
    }

    @Test("a session's writes keep their order, whatever they cost and whichever connection brings them", arguments: [true, false])
    func sessionOrder(atLeader: Bool) throws {
        let members = start()
        let member = atLeader ? members.leader : members.follower
        let session = try #require(cluster.answer(to: cluster.ask(member.number, .openSession()), at: member.number)).session.get()
        let asked = [100, 1, 100, 100, 1, 50, 1].enumerated().map { number, steps in
            let body = write(sets(steps), session: session, sequence: UInt64(number + 1))
            return cluster.ask(member.number, body, from: Flow(tenant: 10, connection: UInt64(steps)))
        }
        let served = try revisions(asked, at: member)
        #expect(served == served.sorted() && Set(served).count == 7)
    }

    @Test("the leader makes a forwarded write take turns, and a keep-alive of the same follower does not wait for it")
    func forwarded() throws {
        let (leader, follower) = start()
        let many = flood(leader, 10, with: write(sets(100)))
        let large = cluster.ask(follower.number, write(sets(100)))
        _ = try revisions([cluster.ask(follower.number, .lease(.keepAlive(1)))], at: follower)
        #expect(follower.answers[large] == nil)
        #expect(try revisions([large], at: follower)[0] < revisions(many, at: leader)[3])
        #expect(counts(leader)[.bulk].delayed == 10)
    }

    @Test("writes that wait during a transfer of leadership are all applied once")
    func transfer() throws {
        let (leader, follower) = start()
        let asked = cluster.members.map { ($0, flood($0, 6, with: write(sets(100)))) }
        cluster.run(for: .milliseconds(3))
        cluster.ask(leader.number, .transferLeadership(to: follower.id))
        #expect(try asked.flatMap { try revisions($1, at: $0) }.sorted() == Array(2...19))
        #expect(follower.role == .leader)
    }

    @Test("without a leader, waiting requests fail together with those in flight")
    func noLeader() {
        let (_, follower) = start()
        cluster.isolate(follower.number)
        cluster.run(for: .seconds(5))
        let asked = flood(follower, 10, with: write(sets(100))) + flood(follower, 25, with: put)
        cluster.run(for: .milliseconds(3_100))
        #expect(asked.allSatisfy { follower.answers[$0]?.failure == .noLeader })
    }

    @Test("a slot is held until it is released; waiting ends by cancellation, by a deadline, and when the member stops")
    func slots() {
        let (leader, _) = start()
        func states(_ ids: [RequestID]) -> [String] {
            cluster.run(for: .milliseconds(10))
            return ids.map { leader.answers[$0].map { $0.failure?.message ?? "granted" } ?? "waits" }
        }
        var ids = flood(leader, 2, with: .slot(.password))
        ids.append(cluster.ask(leader.number, .slot(.password), deadline: cluster.now + .milliseconds(5), from: flooder))
        ids += flood(leader, 2, with: .slot(.password)) + [cluster.ask(leader.number, .slot(.password), by: .member, from: flooder)]
        #expect(states(ids) == ["granted"] + Array(repeating: "waits", count: 5))
        (leader.input.released, leader.input.cancelled) = ([ids[0]], [ids[1]])
        #expect(states(ids)[1...] == [Failure.callEnded.message, Failure.tooManyWaiting.message, "granted", "waits", "waits"])
        leader.input.closesQueues = true
        #expect(states(ids)[4...] == [Failure.stopping.message, "waits"])
    }

    @Test("long reads wait for time on the loop without holding places, and a short read passes them")
    func longReads() throws {
        let (leader, _) = start()
        _ = try revisions([cluster.ask(leader.number, write(sets(300)))], at: leader)
        leader.turnTime = .milliseconds(1)
        let many = flood(leader, 32, with: .read(.single(.keys(prefix: "k", startAfter: "", limit: 0)), .local))
        cluster.run { leader.answers[many[8]] != nil }
        _ = try revisions(flood(leader, 1, with: .read(.single(.get(key: "k1")), .local)), at: leader)
        #expect(counts(leader)[.bulk].depth == 8)
        _ = try revisions(many, at: leader)
    }
}
