import Base
import Consensus
import Keyspace
import Replica
import Testing

extension VirtualCluster {
    fileprivate convenience init(_ size: Int, compacting change: (inout CompactionPolicy) -> Void) {
        self.init(size)
        for member in members {
            change(&member.limits.compaction)
            restart(member.number)
        }
        run(for: .seconds(4))
    }

    fileprivate func overwrite(times: Int, bytes: Int = 1) {
        let leader = electLeader().number
        let value = Bytes([UInt8](repeating: 7, count: bytes))
        for _ in 0..<times { #expect(answer(to: write(.set(key: "a", value: .data(value)), at: leader), at: leader)?.outcome != nil) }
    }

    fileprivate func compacted(after seconds: UInt64) -> Set<UInt64> {
        run(for: .seconds(seconds))
        return Set(members.compactMap { $0.replica?.replica.historyStatus.compacted })
    }

    fileprivate func knows(_ token: Caller, after seconds: UInt64) -> Set<Bool> {
        run(for: .seconds(seconds))
        return Set(members.compactMap { $0.replica?.replica.auth.hasToken(token) })
    }

    fileprivate func commit(_ change: AuthChange) { #expect(answer(to: ask(1, .change(change), by: .member), at: 1)?.outcome != nil) }
}

@Suite("Automatic compaction and token lifetimes")
struct RetentionTests {
    @Test("Revisions are compacted once they are old enough, and then the log is quiet", arguments: [1, 3])
    func byAge(size: Int) {
        let cluster = VirtualCluster(size) { $0.age = .seconds(10) }
        cluster.overwrite(times: 3)
        #expect(cluster.compacted(after: 9) == [1])
        cluster.overwrite(times: 2)
        #expect(cluster.compacted(after: 3) == [4])
        #expect(cluster.compacted(after: 10) == [6])
        let last = cluster[1].replica?.replica.view.lastIndex
        cluster.run(for: .seconds(12))
        #expect(cluster[1].replica?.replica.view.lastIndex == last)
    }

    @Test("All but the newest revisions are compacted in each period")
    func byCount() {
        let cluster = VirtualCluster(3) { ($0.revisions, $0.revisionsPeriod) = (5, .seconds(10)) }
        cluster.overwrite(times: 2)
        #expect(cluster.compacted(after: 7) == [1])
        cluster.overwrite(times: 10)
        #expect(cluster.compacted(after: 2) == [1])
        #expect(cluster.compacted(after: 8) == [8])
    }

    @Test("History is halved until the store fits its size")
    func bySize() {
        let cluster = VirtualCluster(1) { $0.storeBytes = 1 << 20 }
        cluster.overwrite(times: 300, bytes: 10_000)
        cluster.run(for: .seconds(1))
        #expect((1 << 18...1 << 20).contains(cluster[1].replica?.replica.space.historyBytes ?? 0))
    }

    @Test("A token expires after its lifetime, which a renewal extends unless it is fixed", arguments: [false, true])
    func lifetime(isFixed: Bool) throws {
        let cluster = VirtualCluster(3) { _ in }
        let token = Caller(token: "t")
        for change in [AuthChange.user("root", .add(hash: "r")), .user("root", .grant(role: "root")), .enable] { cluster.commit(change) }
        cluster.commit(.signIn(user: "root", hash: "r", token: token, lifetime: TokenLifetime(ms: 10_000, isFixed: isFixed)))
        #expect(cluster.knows(token, after: 9) == [true])
        #expect(cluster[1].replica?.replica.renewalDelay(of: token) == (isFixed ? nil : .seconds(1)))
        let table = cluster[1].replica!.replica.auth
        #expect(try AuthTable(decoding: #require(table.encode())) == table)
        cluster.commit(.renew([token]))
        #expect(cluster.knows(token, after: 9) == [!isFixed])
        #expect(cluster.knows(token, after: 6) == [false])
    }
}
