import Base
import Consensus
import Health
import Keyspace
import Testing

@testable import Node
@testable import Replica
@testable import Start

// The simulator covers the recovery from moved addresses and lossy links. These tests cover what the operator is told.
@Suite("What members report of addresses, links, clocks and lag")
struct PeerReportTests {
    let cluster = VirtualCluster(3)
    let leader: VirtualMember
    let follower: VirtualMember
    let other: VirtualMember

    init() {
        leader = cluster.readyLeader()
        follower = cluster[leader.number % 3 + 1]
        other = cluster[follower.number % 3 + 1]
    }

    /// Whether the leader redials when its new connection to the follower gets this answer.
    func redials(answeredBy hello: Hello) -> Bool {
        leader.input.heard += [.disconnected(follower.id), .connected(follower.id), .greeted(follower.id, .success(hello))]
        var redials = false
        leader.step(now: cluster.now, obey: { if case .redial = $0 { redials = true } })
        return redials
    }

    @Test("Another name and id mean a wrong address, and the report outlasts the connection by a second")
    func wrongMember() throws {
        #expect(redials(answeredBy: other.replica!.node.hello(to: leader.id)))
        leader.input.heard.append(.disconnected(follower.id))
        cluster.run(for: .milliseconds(800))
        let objection = try #require(leader.replica!.node.objections.first)
        #expect(objection.name == "n\(follower.number)" && objection.reason.contains("'n\(other.number)' answers at its address"))
        #expect(leader.complaints.last == objection.reason && !objection.reason.contains("replaced"))
        cluster.run(for: .seconds(3))
        let objections = leader.replica!.node.objections
        #expect(objections.isEmpty)
    }

    @Test("The same name with another id is a replaced disk, and the same id with another name is the member")
    func rightAddress() {
        var hello = follower.replica!.node.hello(to: leader.id)
        hello.from = 99
        #expect(!redials(answeredBy: hello) && leader.complaints.last?.hasSuffix("its disk was replaced") == true)
        hello.from = follower.id
        hello.name = "renamed"
        #expect(!redials(answeredBy: hello) && leader.isGreeted(follower.id))
    }

    @Test("A connection on which the peer never answers is replaced each second, and stays reported", arguments: [true, false])
    func unidentifiedServer(hasSameName: Bool) {
        var foreign = follower.replica!.node.hello(to: leader.id)
        foreign.from = 99
        let answer: Result<Hello, CallFailure> = hasSameName ? .success(foreign) : .failure(CallFailure("repairing", isUndone: true))
        leader.input.heard += [.disconnected(follower.id), .connected(follower.id)]
        var redialsAt: [UInt64] = []
        for ms: UInt64 in [0, 500, 1_000] {
            leader.input.heard.append(.greeted(follower.id, answer))
            leader.step(now: cluster.now + .milliseconds(ms), obey: { if case .redial = $0 { redialsAt.append(ms) } })
        }
        leader.input.heard.append(.disconnected(follower.id))
        leader.step(now: cluster.now + .milliseconds(1_100))
        let isRefused = leader.replica!.node.isRefused(by: follower.id)
        let objections = leader.replica!.node.objections.count
        #expect(redialsAt == [1_000] && isRefused && objections == (hasSameName ? 1 : 0))
    }

    @Test("A message for another member is refused without a word of disks")
    func misdirectedMessage() {
        let header = Header(cluster: leader.configuration.clusterID, from: leader.id, to: follower.id)
        let reason = other.replica!.node.objection(to: header, from: nil, now: cluster.now) ?? ""
        #expect(reason.contains("not n\(follower.number)") && !reason.contains("disk"))
    }

    @Test("A start advises checking DNS before a rebuild while stale names lead to an unrelated cluster", arguments: BootstrapMode.allCases)
    func startAmongStrangers(mode: BootstrapMode) throws {
        var scene = StartScene(mode)
        scene.entries = [.command]
        scene.lasting = 40
        scene.add([2, 3], in: 7, of: [2, 3], telling: StartScene.rival(of: nil)) { hello in
            hello.name = "x\(hello.from.rawValue)"
            hello.address = "elsewhere:\(hello.from.rawValue)"
            hello.from = MemberID(hello.from.rawValue + 10)
            hello.configuration?.configuration = StartScene.members([12, 13])
        }
        #expect(try scene.outcome() == "run")
        #expect(scene.obstacle.contains("n2 has lost its address to 'x2'") && scene.remedies.first == .wait(.addresses))
        #expect(scene.kinds == [.wait, .start, .rebuild] && !scene.notes.contains { "\($0)".contains("aside") })
    }

    @Test("A successor under other names still holds a member back")
    func renamedSuccessor() throws {
        var scene = StartScene(.all)
        scene.entries = [.command]
        scene.add([2], in: 2, of: [2], telling: StartScene.rival()) { hello in
            hello.name = "x2"
            hello.from = 12
        }
        #expect(try scene.outcome() == "superseded")
    }

    @Test("A stalled probe names a link only if the peer answers small messages", arguments: [true, false])
    func stalledProbe(isAnswering: Bool) {
        leader.input.heard.append(.disconnected(follower.id))
        leader.step(now: cluster.now)
        if isAnswering {
            leader.input.heard += [.connected(follower.id), .greeted(follower.id, .success(follower.replica!.node.hello(to: 0)))]
        }
        leader.input.heard.append(.probed(follower.id, isStalled: true))
        cluster.run(for: .seconds(1))
        let links = leader.replica!.node.lossyLinks.map { [$0.from, $0.to] }
        #expect(links == (isAnswering ? [[leader.id, follower.id]] : []))
        // The next probe arrives, and is the last.
        cluster.run(for: .seconds(6))
        let probes = leader.replica!.node.probes.count
        #expect(probes == 0)
    }

    @Test("The member whose wall clock differs is named, whether it leads or follows", arguments: [true, false])
    func clocks(isLeader: Bool) {
        let wrong = isLeader ? leader : follower
        for offsetMs: UInt64 in [60_000, 0] {
            wrong.wallOffsetMs = offsetMs
            cluster.run(for: .seconds(1))
            let offsets = leader.replica!.replica.clockOffsets
            #expect(offsets.count == 3 && offsets.allSatisfy { abs($0.offsetMs - ($0.member == wrong.id ? Int64(offsetMs) : 0)) < 10 })
        }
    }

    @Test("A member's lag is the age of the oldest entry that it lacks, in memory or not", arguments: [1, 10_000])
    func lag(bytes: Int) throws {
        cluster.run(for: .seconds(1))
        let before = leader.replica!.replica.lag(of: follower.id)
        cluster.isolate(follower.number)
        for _ in 0..<8 {
            cluster.write(.set(key: "k", value: .data(Bytes([UInt8](repeating: 1, count: bytes)))), at: leader.number)
            cluster.run(for: .seconds(1))
        }
        let behind = leader.replica!.replica.lag(of: follower.id)?.milliseconds ?? 0
        #expect(before == .zero)
        #expect(behind >= 7_900 && behind < 9_500)
    }

    @Test("A follower bears one long entry of any length, but refuses reads and turns unready in a chain of them", arguments: [1, 2])
    func longEntries(count: Int) {
        let deletion = Command.single(.deleteRange(.prefix("a"), wantsBefore: false)).encode()
        follower.isWorkHung = true
        for _ in 0..<count { cluster.ask(leader.number, .write(deletion, session: 0, sequence: 0).allowing(LongEntry.allowance)) }
        cluster.run(for: .milliseconds(500))
        let read = cluster.read(.ping, at: follower.number)
        cluster.run(for: .seconds(10))
        let isReadyInFirst = follower.replica!.node.whyNotReady == nil
        #expect(follower.answers[read] == nil && isReadyInFirst)
        follower.isWorkHung = false
        follower.runWork()
        follower.isWorkHung = true
        let answer = cluster.answer(to: read, at: follower.number)
        let isReady = follower.replica!.node.whyNotReady == nil
        #expect(count == 1 ? answer?.outcome != nil && isReady : answer?.failure == .behind && !isReady)
    }
}
