import Admission
import Base
import Consensus
import Node
import Testing

@testable import Keyspace
@testable import Replica

@Suite("A user whose requests are costly")
struct CostlyUserTests {
    @Test("a request that needs too many lookups is refused and never proposed, also in a turn without time", arguments: [false, true])
    func tooManyLookups(writes: Bool) {
        let (cluster, leader, _) = VirtualCluster.withUsers(beginning + hundredRoles)
        let before = cluster[leader].replica!.replica.revision
        let asked = [1_000, 1_001, 1_001, 1_000].map { count in
            let step: Operation = writes ? .set(key: "a/1", value: .data("v")) : .get(key: "a/1")
            let command = Command.transaction(Transaction(Array(repeating: step, count: count)))
            return cluster.ask(leader, writes ? .write(command.encode(), session: 0, sequence: 0) : .read(command, .linearizable), by: ann)
        }
        let refused = asked.map { id in
            switch cluster.answer(to: id, at: leader) {
            case .failed(let failure)?: failure == AuthRefusal.tooIntricate.failure
            case let answer: answer?.outcome?.result == .refused(.tooIntricate)
            }
        }
        #expect(refused == [false, true, true, false])
        #expect(cluster[leader].replica!.replica.revision == before + (writes ? 2 : 0))
    }

    @Test("a user's costly writes hold up no other user's, and those of a session keep their order")
    func postponedWrites() throws {
        let (cluster, leader, _) = VirtualCluster.withUsers(beginning + hundredRoles + [.user("bob", .grant(role: "app"))])
        guard case .session(let session)? = cluster.outcome(.openSession(), by: ann, at: leader) else {
            Issue.record("no session was opened")
            return
        }
        func ask(steps: Int, by caller: Caller, session: UInt64 = 0, sequence: UInt64 = 0) -> RequestID {
            let command = Command.transaction(Transaction(Array(repeating: .set(key: "a/1", value: .data("v")), count: steps)))
            return cluster.ask(leader, .write(command.encode(), session: session, sequence: sequence), by: caller)
        }
        let costly = (1...50).map { ask(steps: 600, by: ann, session: session, sequence: $0) }
        let cheap = ask(steps: 1, by: ann, session: session, sequence: 51)
        let other = ask(steps: 300, by: bob)
        let revisions = try (costly + [cheap, other]).map { try #require(cluster.answer(to: $0, at: leader)?.outcome).revision }
        #expect(revisions.dropLast().sorted() == revisions.dropLast() && Set(revisions).count == 52)
        #expect(revisions[51] < revisions[3])
    }

    @Test("a repeat that is answered without an entry keeps to its allowance, too")
    func repeatWithinAllowance() {
        let (cluster, leader, follower) = VirtualCluster.withUsers()
        guard case .session(let session)? = cluster.outcome(.openSession(), by: ann, at: leader) else {
            Issue.record("no session was opened")
            return
        }
        let large = Value.data(Bytes([UInt8](repeating: 0, count: 8 << 10)))
        let command = Command.transaction([.set(key: "a/1", value: large), .get(key: "a/1")])
        let write = Request.Body.write(command.encode(), session: session, sequence: 1)
        let first = cluster.outcome(write, by: ann, at: leader)
        let tooLittle = OperationFailure(operation: 0, reason: .overAllowance(needed: 512))
        #expect(cluster.outcome(write.allowing(400), by: ann, at: follower) == .failed(tooLittle))
        #expect(first != nil && cluster.outcome(write.allowing(512), by: ann, at: follower) == first)
    }

    @Test("a write with leases is expected to walk all permissions of its user for each")
    func leasesOfManyPermissions() throws {
        let more = (0..<20).map { AuthChange.role("app", .grant(Permission(.readWrite, .key(Bytes(utf8: "b\($0)"))))) }
        let space = try Keyspace(after: beginning + more)
        func work(_ leases: UInt64..., by caller: Caller = ann) -> Int {
            let steps = leases.map { Operation.put(KeyPut("a/1", .data("v"), lease: $0)) }
            let write = Request.Body.write(Command.transaction(Transaction(steps)).encode(), session: 0, sequence: 0).proposal
            return space.work(ofJudgingLeasesIn: write.kind, write.data, version: write.version, to: caller)
        }
        #expect([work(0), work(1, 1), work(1, 2, 1), work(1, by: root)] == [0, 220, 660, 0])
    }

    @Test("another user's cheap requests do not get just one turn for each costly request", arguments: [false, true])
    func cheapRequestsShareATurn(writes: Bool) {
        let (cluster, leader, _) = VirtualCluster.withUsers(beginning + hundredRoles + [.user("bob", .grant(role: "app"))])
        func ask(steps: Int, by caller: Caller) -> RequestID {
            let step: Operation = writes ? .set(key: "a/1", value: .data("v")) : .get(key: "a/1")
            let command = Command.transaction(Transaction(Array(repeating: step, count: steps)))
            return cluster.ask(leader, writes ? .write(command.encode(), session: 0, sequence: 0) : .read(command, .local), by: caller)
        }
        cluster[leader].turnTime = .milliseconds(1)
        let costly = (0..<40).map { _ in ask(steps: 600, by: ann) }
        let cheap = (0..<30).map { _ in ask(steps: 210, by: bob) }
        #expect(cluster.run { cheap.allSatisfy { cluster[leader].answers[$0]?.outcome != nil } })
        #expect(costly.count { cluster[leader].answers[$0] != nil } < 15)
    }

    @Test("writes that still wait to be judged when the leader changes go to the next leader, and are applied once")
    func leaderChange() {
        let (cluster, leader, follower) = VirtualCluster.withUsers(beginning + hundredRoles)
        let before = cluster[leader].replica!.replica.revision
        let command = Command.transaction(Transaction(Array(repeating: .set(key: "a/1", value: .data("v")), count: 600))).encode()
        cluster[leader].turnTime = .milliseconds(2)
        let writes = (0..<30).map { _ in cluster.ask(leader, .write(command, session: 0, sequence: 0), by: ann) }
        cluster.ask(leader, .transferLeadership(to: cluster[follower].id), by: root)
        #expect(cluster.run { cluster[leader].role != .leader })
        #expect(cluster[leader].replica!.node.admission[.normal].depth > 0)
        #expect(writes.allSatisfy { cluster.answer(to: $0, at: leader)?.outcome != nil })
        #expect(cluster[follower].replica!.replica.revision == before + 30)
    }

    @Test("the bound on lookups also holds when the entry is applied", arguments: [.countedKeys, FeatureLevel.boundedLookups])
    func boundWhenApplied(level: FeatureLevel) throws {
        var keyspace = try Keyspace(after: beginning + hundredRoles, at: level)
        let command = Command.transaction(Transaction(Array(repeating: .set(key: "a/1", value: .data("v")), count: 1_001)))
        let entry = Entry(
            term: 1, index: keyspace.appliedIndex.next, kind: .command, timeMs: 3_600_000, caller: ann, data: command.encode())
        let result = try keyspace.apply(Entry(unpacking: entry.packed), wantsResult: true).result
        #expect((result == .refused(.tooIntricate)) == (level == .boundedLookups))
    }
}
