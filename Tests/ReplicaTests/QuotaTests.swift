import Base
import Consensus
import Health
import Keyspace
import Node
import Replica
import Testing
import VirtualDisk

extension VirtualCluster {
    fileprivate func restart(_ number: Int, _ change: (inout ReplicaLimits) -> Void) {
        change(&self[number].limits)
        restart(number)
    }

    /// After the cluster has settled.
    fileprivate func all<T: Hashable>(_ read: (VirtualMember.Process) -> T) -> Set<T> {
        run(for: .seconds(4))
        return Set(members.compactMap(\.replica).map(read))
    }

    fileprivate func result(_ body: Request.Body, at number: Int) -> Answer.Result? { answer(to: ask(number, body), at: number) }

    fileprivate func stop(_ number: Int) {
        self[number].crash(.everything, &random)
        for other in members where other.isUp { other.input.heard.append(.disconnected(self[number].id)) }
    }
}

@Suite("Quotas, long entries, and the upgrade that brings them")
struct QuotaTests {
    @Test("The smallest voter's quota counts, also while that voter is down")
    func smallestQuota() {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { $0.quota = number * 10_000 } }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [10_000])
        cluster.stop(1)
        #expect(cluster.all { $0.replica.space.quotaBytes } == [10_000])
        cluster.restart(1) { $0.quota = 50_000 }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [20_000])
        cluster.restart(3) { $0.quota = 5_000 }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [5_000])
    }

    @Test("The quota follows a running member's memory both ways, and all know whose it is", arguments: 1...3)
    func resizing(number: Int) {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { $0.quota = 30_000 } }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [30_000])
        for quota in [5_000, 20_000] {
            cluster[number].limits.quota = quota
            cluster[number].input.heard.append(.resized(cluster[number].limits, Parameters()))
            #expect(cluster.all { $0.replica.space.quotaBytes } == [quota])
            #expect(cluster.members.allSatisfy { $0.replica!.node.voters(limitedTo: quota) == ["n\(number)"] })
            #expect(cluster.members.allSatisfy { $0.replica!.node.quotaLimits(at: quota).small == ["n\(number)"] })
        }
    }

    @Test("An absent voter is named as keeping the quota down, and equal voters are not")
    func absentVoter() {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { $0.quota = 30_000 } }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [30_000])
        cluster[1].input.heard.append(.disconnected(cluster[3].id))
        cluster.run(for: .milliseconds(10))
        let limits = cluster[1].replica!.node.quotaLimits(at: 30_000)
        #expect(limits.absent == ["n3"] && limits.small.isEmpty)
    }

    @Test("An existing cluster passes level 17 only when it is finalized", arguments: [FeatureLevel.first, .users, .lastAutomatic])
    func finalizing(from level: FeatureLevel) {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { $0.featureLevel = level } }
        #expect(cluster.all { $0.replica.featureLevel } == [level])
        for number in 1...2 { cluster.restart(number) { $0.featureLevel = .newest } }
        cluster.run(for: .seconds(3))
        #expect(cluster.result(.finalizeUpgrade, at: 1)?.failure?.message.contains("n3 runs an older version") == true)
        cluster.stop(3)
        #expect(cluster.result(.finalizeUpgrade, at: 2)?.failure?.message.contains("n3 is unreachable") == true)
        cluster.restart(3) { $0.featureLevel = .newest }
        #expect(cluster.all { $0.replica.featureLevel } == [.lastAutomatic])
        let newer: [Request.Body] = [.setHistory(HistoryChange(ageMs: 0)), .grantLease(ttlMs: Lease.etcdTimesToLive.upperBound)]
        for body in newer { #expect(cluster.result(body, at: 1)?.failure?.message.contains("upgrade finalize") == true) }
        for number in 1...3 { #expect(cluster.result(.finalizeUpgrade, at: number)?.outcome != nil) }
        #expect(cluster.all { $0.replica.featureLevel } == [.newest])
        for body in newer { #expect(cluster.result(body, at: 1)?.outcome != nil) }
    }

    @Test("A cluster can be raised to a level below the newest, beside a member that has no more")
    func raisingPartly() {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { $0.featureLevel = .lastAutomatic } }
        for number in 1...3 { cluster.restart(number) { $0.featureLevel = number == 3 ? .reservations : .newest } }
        cluster.run(for: .seconds(3))
        #expect(cluster.result(.raiseLevel(to: .rootResets), at: 1)?.failure?.message.contains("n3 runs an older version") == true)
        for level in [FeatureLevel.reservations, .quotas] { #expect(cluster.result(.raiseLevel(to: level), at: 1)?.outcome != nil) }
        #expect(cluster.all { $0.replica.featureLevel } == [.reservations])
    }

    @Test("An upgraded cluster keeps its quota until it is finalized")
    func largerQuota() {
        let cluster = VirtualCluster(3)
        for number in 1...3 { cluster.restart(number) { ($0.featureLevel, $0.quota) = (.reservations, number * 10_000) } }
        #expect(cluster.all { $0.replica.space.quotaBytes } == [10_000])
        for number in 1...3 {
            cluster.restart(number) { ($0.featureLevel, $0.largerQuota) = (.newest, 100_000 - number * 10_000) }
            #expect(cluster.all { $0.replica.space.quotaBytes } == [10_000])
        }
        #expect(cluster.result(.finalizeUpgrade, at: 1)?.outcome != nil)
        #expect(cluster.all { $0.replica.space.quotaBytes } == [70_000])
    }

    @Test("During a long entry the leader stays, reads wait, and a renewed lease does not expire")
    func longEntry() {
        let cluster = VirtualCluster(3)
        let leader = cluster.electLeader().number
        let terms = cluster.all { $0.replica.term }
        cluster.write(.set(key: "a", value: .data("v")), at: leader)
        _ = cluster.result(.grantLease(7, ttlMs: 2_000), at: leader)
        for member in cluster.members { member.isWorkHung = true }
        let command = Command.single(.deleteRange(.prefix("a"), wantsBefore: false))
        let deletion = cluster.ask(leader, .write(command.encode(), session: 0, sequence: 0).allowing(LongEntry.allowance))
        cluster.run(for: .seconds(1))
        let (read, keepAlive) = (cluster.read(.get(key: "a"), at: leader), cluster.ask(leader, .lease(.keepAlive(7))))
        #expect(cluster.result(.read(.single(.get(key: "a")), .local), at: leader)?.value == .data("v"))
        #expect(cluster.answer(to: read, at: leader) == nil)
        for member in cluster.members { member.isWorkHung = false }
        #expect(cluster.answer(to: deletion, at: leader)?.outcome?.revision == 3)
        #expect(cluster.answer(to: read, at: leader)?.outcome?.result == .single(.value(nil, revision: 0)))
        #expect(cluster.answer(to: keepAlive, at: leader)?.outcome?.result == .lease(Lease(id: 7, ttlMs: 2_000, leftMs: 2_000)))
        #expect(cluster.all { $0.replica.term } == terms)
    }
}
