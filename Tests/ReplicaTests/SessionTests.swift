import Base
import Consensus
import Keyspace
import Replica
import Testing

@Suite("Sessions of a whole cluster")
struct SessionTests {
    private func append(_ session: UInt64, _ sequence: UInt64) -> Request.Body {
        let command = Command.single(.append(key: "k", suffix: "x"))
        return .write(command.encode(), version: Command.version, session: session, sequence: sequence)
    }

    private func open(_ cluster: VirtualCluster, at number: Int) -> UInt64 {
        let outcome = cluster.answer(to: cluster.ask(number, .openSession()), at: number)?.outcome
        guard case .session(let id)? = outcome?.result else {
            Issue.record("a session was to be opened: \(String(describing: outcome))")
            return 0
        }
        return id
    }

    @Test("a request that is sent again, to whomever, is applied once and answered as the first time")
    func again() throws {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let follower = cluster.members.first { $0.number != leader.number }!
        let session = open(cluster, at: follower.number)
        #expect(session > 0)
        var answers: [Outcome?] = []
        for number in [follower.number, leader.number, follower.number] {
            answers.append(cluster.answer(to: cluster.ask(number, append(session, 1)), at: number)?.outcome)
        }
        #expect(answers[0]?.result == .single(.appended(length: 1)) && answers.allSatisfy { $0 == answers[0] })
        // Both before either is committed.
        let twice = [cluster.ask(leader.number, append(session, 2)), cluster.ask(leader.number, append(session, 2))]
        for id in twice {
            #expect(cluster.answer(to: id, at: leader.number)?.outcome?.result == .single(.appended(length: 2)))
        }
        cluster.run(for: .seconds(1))
        for member in cluster.members { #expect(member.replica!.replica.revision == 3) }
    }

    @Test("a write that was given up is not applied late, though the later one went to a member that had applied nothing yet")
    func givenUpAtNewcomer() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let follower = cluster.members.first { $0.number != leader.number }!
        let session = open(cluster, at: leader.number)
        func set(_ value: Bytes, _ sequence: UInt64, at number: Int) -> Outcome.Result? {
            let command = Command.single(.set(key: "k", value: .data(value))).encode()
            let id = cluster.ask(number, .write(command, session: session, sequence: sequence, awaited: sequence))
            return cluster.answer(to: id, at: number)?.outcome?.result
        }
        cluster.restart(follower.number)
        #expect(follower.replica!.replica.featureLevel == .first)
        #expect(set("new", 2, at: follower.number) == .single(.set))
        #expect(set("given up", 1, at: leader.number) == .failed(OperationFailure(operation: 0, reason: .sequenceForgotten(sequence: 1))))
    }

    @Test("a request id that was a transaction's answers no other write of a follower's client with what the transaction read")
    func otherKind() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let follower = cluster.members.first { $0.number != leader.number }!
        let session = open(cluster, at: leader.number)
        let transaction = Command.transaction([.get(key: "k"), .append(key: "k", suffix: "x")])
        let first = cluster.ask(
            leader.number, .write(transaction.encode(), version: Command.version, session: session, sequence: 1))
        #expect(cluster.answer(to: first, at: leader.number)?.outcome != nil)
        let repeated = cluster.ask(follower.number, append(session, 1))
        #expect(cluster.answer(to: repeated, at: follower.number)?.failure == .otherRequest)
    }

    @Test("the next leader knows what the last one answered, and what it never answered is applied once")
    func nextLeader() throws {
        let cluster = VirtualCluster(3)
        let first = cluster.electLeader()
        let session = open(cluster, at: first.number)
        let one = cluster.answer(to: cluster.ask(first.number, append(session, 1)), at: first.number)?.outcome
        // The second gets into the log, and its answer is lost with the leader.
        cluster.ask(first.number, append(session, 2))
        cluster.run(for: .milliseconds(20))
        cluster.isolate(first.number)
        cluster.run(until: { cluster.leader != nil && cluster.leader!.number != first.number })
        let next = try #require(cluster.leader)
        #expect(cluster.answer(to: cluster.ask(next.number, append(session, 1)), at: next.number)?.outcome == one)
        let two = cluster.answer(to: cluster.ask(next.number, append(session, 2)), at: next.number)?.outcome
        #expect(two?.result == .single(.appended(length: 2)))
        cluster.heal()
        cluster.run(for: .seconds(2))
        for member in cluster.members { #expect(member.replica!.replica.revision == 3) }
    }

    @Test("a session that is closed, and one that never was, is told from one that is open")
    func closed() throws {
        let cluster = VirtualCluster(1)
        let leader = cluster.electLeader()
        let session = open(cluster, at: leader.number)
        let zero = cluster.answer(to: cluster.ask(leader.number, append(session, 0)), at: leader.number)?.failure
        #expect(zero?.code == .invalidArgument)
        let end = cluster.answer(to: cluster.ask(leader.number, .closeSession(session)), at: leader.number)?.outcome
        #expect(end?.result == Outcome.Result.none)
        for id in [session, 4_711] {
            let outcome = cluster.answer(to: cluster.ask(leader.number, append(id, 1)), at: leader.number)?.outcome
            guard case .failed(let failure)? = outcome?.result else {
                Issue.record("\(String(describing: outcome))")
                return
            }
            #expect(failure.reason == .sessionExpired(session: id))
            let told = failure.refusal(inTransaction: false)
            #expect(told.code == .failedPrecondition && !told.notApplied && told.message.hasPrefix("session expired"))
        }
        #expect(leader.replica!.replica.revision == 1)
    }
}

@Suite("Repeats that meet a limit")
struct RepeatTests {
    private func set(_ size: Int, _ session: UInt64, _ sequence: UInt64) -> Request.Body {
        let value = Bytes([UInt8](repeating: 0x78, count: size))
        return .write(
            Command.single(.set(key: "k", value: .data(value))).encode(), version: Command.version, session: session,
            sequence: sequence)
    }

    private func session(_ cluster: VirtualCluster, at leader: VirtualMember) throws -> UInt64 {
        let outcome = cluster.answer(to: cluster.ask(leader.number, .openSession()), at: leader.number)?.outcome
        guard case .session(let id)? = outcome?.result else { throw Failure(.unknown, "no session", notApplied: false) }
        return id
    }

    @Test("A repeat gets the first answer though its value is over the limit of whoever leads now, or the disk is full")
    func answered() throws {
        let cluster = VirtualCluster(1)
        let session = try session(cluster, at: cluster.electLeader())
        let first = cluster.answer(to: cluster.ask(1, set(2_000, session, 1)), at: 1)?.outcome
        #expect(first?.result == .single(.set))
        cluster[1].limits.keyspace.valueSize = 1_000
        cluster.restart(1)
        _ = cluster.electLeader()
        #expect(cluster.answer(to: cluster.ask(1, set(2_000, session, 1)), at: 1)?.outcome == first)
        let new = cluster.answer(to: cluster.ask(1, set(2_000, session, 2)), at: 1)?.failure
        #expect(new?.code == .resourceExhausted && new?.notApplied == true, "that one is no repeat")
        cluster[1].limits.maxRequestBytes = 100
        cluster.restart(1)
        _ = cluster.electLeader()
        for _ in 0..<2 { cluster.ask(1, set(500, 0, 0)) }
        #expect(cluster.answer(to: cluster.ask(1, set(2_000, session, 1)), at: 1)?.outcome == first, "too much is in flight")
    }

    @Test("A repeat whose first attempt is in the log and not applied yet waits for its answer")
    func pending() throws {
        let cluster = VirtualCluster(3)
        let old = cluster.electLeader()
        let session = try session(cluster, at: old)
        // The others have the entry on their disks, and nobody hears of it: it is committed nowhere.
        cluster.lets = { if case .appendEntriesReply = $0.body { false } else { true } }
        cluster.ask(old.number, set(2_000, session, 1))
        cluster.run(for: .milliseconds(20))
        cluster.isolate(old.number)
        for member in cluster.members where member.number != old.number {
            member.limits.keyspace.valueSize = 1_000
            cluster.restart(member.number)
        }
        cluster.run(until: { cluster.leader != nil && cluster.leader!.number != old.number })
        let next = try #require(cluster.leader)
        let repeated = cluster.ask(next.number, set(2_000, session, 1))
        cluster.run(for: .milliseconds(30))
        #expect(next.answers[repeated] == nil, "nobody knows yet")
        cluster.lets = { _ in true }
        #expect(cluster.answer(to: repeated, at: next.number)?.outcome?.result == .single(.set))
    }
}

@Suite("The log's time")
struct LogTimeTests {
    private func open(_ cluster: VirtualCluster, idleMs: UInt64) -> UInt64 {
        var limits = SessionLimits()
        limits.idleMs = idleMs
        let leader = cluster.electLeader()
        let outcome = cluster.answer(to: cluster.ask(leader.number, .openSession(limits)), at: leader.number)?.outcome
        guard case .session(let id)? = outcome?.result else { return 0 }
        return id
    }

    private func sessions(_ cluster: VirtualCluster) -> [Int] { cluster.members.map { $0.replica!.replica.sessionCount } }

    @Test("A leader whose wall clock is a day ahead ends nobody's session, and leaves the log's time where it was")
    func wrongClock() {
        let cluster = VirtualCluster(3)
        let session = open(cluster, idleMs: 30 * 60 * 1000)
        let first = cluster.electLeader()
        for member in cluster.members where member.number != first.number { member.wallOffsetMs = 86_400_000 }
        cluster.isolate(first.number)
        cluster.run(until: { cluster.leader != nil && cluster.leader!.number != first.number })
        let next = cluster.electLeader()
        let write = Request.Body.write(
            Command.single(.set(key: "k", value: .data("v"))).encode(), version: Command.version, session: session, sequence: 1)
        #expect(cluster.answer(to: cluster.ask(next.number, write), at: next.number)?.outcome?.result == .single(.set))
    }

    @Test("A session that nobody uses ends though nothing is written, and then an idle cluster writes nothing any more")
    func idle() {
        let cluster = VirtualCluster(3)
        _ = open(cluster, idleMs: 150_000)
        cluster.run(for: .seconds(140))
        #expect(sessions(cluster) == [1, 1, 1])
        cluster.run(for: .seconds(20))
        #expect(sessions(cluster) == [0, 0, 0])
        let last = cluster.electLeader().replica!.replica.view.lastIndex
        #expect(last < 10)
        cluster.run(for: .seconds(300))
        #expect(cluster.electLeader().replica!.replica.view.lastIndex == last)
    }
}
