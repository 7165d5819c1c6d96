import Base
import Consensus
import Keyspace
import Node
import Replica
import Testing

@Suite("What gets into a log")
struct AdmissionTests {
    private let set = Command.single(.set(key: "k", value: .data("v"))).encode()

    /// What somebody who claims to lead says to a member: entries behind all that it has, and that they are committed.
    private func forge(_ entries: [Entry], to member: VirtualMember, behind previous: Index? = nil) -> Message {
        let view = member.replica!.replica.view
        let last = previous ?? view.lastIndex
        return Message(
            cluster: member.configuration.clusterID, from: MemberID(member.number == 1 ? 2 : 1), to: member.id, term: view.term.next,
            body: .appendEntries(
                AppendEntries(
                    prevLogIndex: last, prevLogTerm: member.replica!.replica.term(at: last) ?? 0, entries: entries,
                    leaderCommit: last.advanced(by: entries.count), round: 1)))
    }

    /// Says it to each member, and then everything must go on as ever.
    private func expectNoHarm(_ cluster: VirtualCluster, _ message: (VirtualMember) -> Message) {
        for member in cluster.members { member.turn.messages.append(message(member)) }
        cluster.run(for: .seconds(3))
        for member in cluster.members { #expect(member.failure == nil && member.isUp) }
        let leader = cluster.electLeader()
        let outcome = cluster.answer(to: cluster.write(.set(key: "after", value: .data("1")), at: leader.number), at: leader.number)
        #expect(outcome?.outcome?.result == .single(.set))
        cluster.run(for: .seconds(1))
        // Also after a start from what is on their disks.
        for member in cluster.members { cluster.restart(member.number) }
        cluster.run(for: .seconds(3))
        for member in cluster.members {
            #expect(member.failure == nil)
            #expect(member.replica?.replica.appliedIndex == cluster.members[0].replica?.replica.appliedIndex)
        }
    }

    private static let forgeries: [(kind: Entry.Kind, version: UInt64, data: Bytes)] = [
        (Entry.Kind(rawValue: 99), 1, Bytes()), (.command, 77, "x"), (.command, 1, "no command"), (.command, 3, "no command"),
        (.command, 0, Bytes()),
        (.openSession, 1, Bytes()), (.openSession, 9, SessionLimits().encode()), (.featureLevel, 1, Bytes()),
        (.featureLevel, 1, FeatureLevel(rawValue: 1_000).encode()), (.configuration, 1, Configuration(members: []).encode()),
        (.configuration, 1, "none"),
    ]

    @Test("An entry that no member could apply gets into no log, whoever sends it, and the cluster goes on", arguments: forgeries.indices)
    func unknown(number: Int) {
        let cluster = VirtualCluster(3)
        _ = cluster.electLeader()
        // An entry on its way now would be committed by what is forged.
        cluster.run(for: .seconds(1))
        let (kind, version, data) = Self.forgeries[number]
        expectNoHarm(cluster) { member in
            let view = member.replica!.replica.view
            return forge(
                [Entry(term: view.term.next, index: view.lastIndex.next, kind: kind, timeMs: 1, version: version, data: data)],
                to: member)
        }
    }

    @Test("Entries that would replace committed ones are ignored, and end no process")
    func committed() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        for _ in 0..<3 { _ = cluster.answer(to: cluster.write(.set(key: "k", value: .data("v")), at: leader.number), at: leader.number) }
        cluster.run(for: .seconds(1))
        expectNoHarm(cluster) { member in
            let term = member.replica!.replica.view.term.next
            return forge(
                (1...9).map { Entry(term: term, index: Index($0), kind: .command, timeMs: 1, data: set) }, to: member, behind: 0)
        }
        #expect(cluster.members.allSatisfy { $0.replica!.replica.revision == 5 })
    }

    @Test("Who refuses an entry tells once which one, whose, and why")
    func told() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader()
        let follower = cluster.members.first { $0.number != leader.number }!
        follower.replica!.replica.isWatched = true
        let view = follower.replica!.replica.view
        for _ in 0..<3 {
            let entry = Entry(term: view.term.next, index: view.lastIndex.next, kind: Entry.Kind(rawValue: 99), timeMs: 1, data: Bytes())
            follower.turn.messages.append(forge([entry], to: follower))
            cluster.run(for: .milliseconds(40))
        }
        let told = follower.events.compactMap { if case .entryRefused(_, _, let why) = $0 { why } else { nil } }
        #expect(told == [.unknown(kind: 99, version: 1)])
    }
}

@Suite("The feature level of a cluster")
struct FeatureLevelTests {
    private func levels(_ cluster: VirtualCluster) -> [FeatureLevel] { cluster.members.map { $0.replica!.replica.featureLevel } }

    @Test("It rises when every member has said that it can follow, and not before; a member that is not connected has said nothing")
    func raised() {
        let cluster = VirtualCluster(3)
        cluster[3].limits.featureLevel = .first
        cluster.restart(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(3))
        #expect(levels(cluster) == [.first, .first, .first], "one is of the version before")
        // It is stopped, and another one comes in its place: which, nobody knows yet.
        cluster[3].limits.featureLevel = .newest
        cluster.isolate(3)
        cluster.restart(3)
        cluster.run(for: .seconds(3))
        #expect(levels(cluster) == [.first, .first, .first])
        cluster.heal()
        cluster.run(for: .seconds(3))
        #expect(levels(cluster) == [.newest, .newest, .newest])
        // It stands in the log: also after a start, and for whoever leads next.
        for number in 1...3 { cluster.restart(number) }
        _ = cluster.electLeader()
        cluster.run(for: .seconds(1))
        #expect(levels(cluster) == [.newest, .newest, .newest])
    }

    @Test("The others say so when a member comes back with a version that cannot follow the level")
    func downgraded() {
        let cluster = VirtualCluster(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(1))
        cluster.restart(3)
        cluster.run(for: .seconds(1))
        #expect(!cluster[1].complaints.contains { $0.hasSuffix("upgrade it first") })
        cluster[3].limits.featureLevel = .boundedLookups
        cluster.restart(3)
        #expect(cluster.run { cluster[1].complaints.contains { $0.hasSuffix("upgrade it first") } })
        #expect(cluster[1].replica!.node.objections.map(\.name) == ["n3"], "status names it")
        cluster[3].limits.featureLevel = .newest
        cluster.restart(3)
        #expect(cluster.run { cluster[1].replica!.node.objections.isEmpty })
    }

    @Test("A new cluster's first requests wait for its feature level, also with a short deadline", arguments: 1...3)
    func firstRequests(at number: Int) {
        let cluster = VirtualCluster(3)
        cluster.isolate(number % 3 + 1)
        _ = cluster.electLeader()
        let deadline = cluster.now + .seconds(1)
        let write = cluster.ask(
            number, .write(Command.single(.set(key: "k", value: .data("v"))).encode(), session: 0, sequence: 0), deadline: deadline)
        let grant = cluster.ask(number, .grantLease(ttlMs: 60_000), deadline: deadline)
        cluster.run(for: .milliseconds(200))
        cluster.heal()
        #expect(cluster.answer(to: write, at: number)?.outcome?.revision == 2)
        #expect(cluster.answer(to: grant, at: number)?.outcome != nil)
    }

    @Test("As long as one member knows no comparisons, everybody refuses them, and none gets into a log")
    func conditions() throws {
        let cluster = VirtualCluster(3)
        cluster[3].limits.featureLevel = .boundedAnswers
        cluster.restart(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(3))
        #expect(levels(cluster) == [.boundedAnswers, .boundedAnswers, .boundedAnswers])
        let create = Transaction(if: [Condition(.key("k"), .equal, .created(0))], [.set(key: "k", value: .data("v"))])
        let request = Request.Body.write(Command.transaction(create).encode(), session: 0, sequence: 0)
        for number in 1...3 {
            #expect(cluster.answer(to: cluster.ask(number, request), at: number)?.failure == .needsUpgrade)
        }
        cluster[3].limits.featureLevel = .newest
        cluster.restart(3)
        _ = cluster.electLeader()
        cluster.run(for: .seconds(3))
        #expect(levels(cluster) == [.lastAutomatic, .lastAutomatic, .lastAutomatic])
        // Asked of whoever leads and of who does not: the first one creates the key.
        let answers = (1...3).map { cluster.answer(to: cluster.ask($0, request), at: $0)?.outcome?.result }
        #expect(answers == [.transaction([.set]), .transaction([], succeeded: false), .transaction([], succeeded: false)])
        cluster.run(for: .seconds(1))
        for member in cluster.members { #expect(member.failure == nil && member.replica!.replica.revision == 2) }
    }

    @Test("A snapshot has the cluster's level, and until it has risen the bytes that members of the version before can read")
    func snapshots() throws {
        for level in [FeatureLevel.first, .lastAutomatic, .newest] {
            var keyspace = Keyspace()
            let entry = Entry(term: 1, index: 1, kind: .featureLevel, timeMs: 1, data: level.encode())
            _ = try keyspace.apply(entry, wantsResult: false)
            var encoder = SnapshotEncoder(keyspace.frozen(), term: 1, configurationIndex: 0, configuration: Bytes())
            var decoder = SnapshotDecoder()
            while let chunk = encoder.next() {
                #expect(chunk[4] == (level == .first ? 1 : level == .newest ? 6 : 3))
                try decoder.feed(chunk)
            }
            let read = try decoder.finish()
            #expect(read.featureLevel == level)
        }
    }
}
