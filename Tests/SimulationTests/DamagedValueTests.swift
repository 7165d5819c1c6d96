import Base
import Consensus
import Node
import Start
import Storage
import Testing

@testable import Keyspace
@testable import Replica
@testable import Simulation

/// A cluster whose client updates a large value with compare-and-put, after a bit of it has flipped in one member's memory.
private final class DamagedValueRun: Fleet {
    enum Victim: CaseIterable {
        case follower, leader
        /// The bit flips after the leader has logged the delta, and before it applies it.
        case leaderAfterProposal
        /// The leader restarts from a snapshot that has the damage, and leads again.
        case leadersSnapshot
    }

    private(set) var failures: [(member: Int, failure: ReplicaFailure)] = []
    private(set) var deltas = 0
    var afterStep: (Machine) -> Void = { _ in }
    var leader: Machine? { members.first(where: \.isLeader) }
    var time: Instant { Instant(nanoseconds: now) }

    init(seed: UInt64, size: Int) {
        super.init(Plan(seed: seed, groups: .none), seed: seed, capacity: size, sink: nil)
        for number in 1...size {
            let clock = VirtualClock(own: 0, wallOffset: 1_800_000_000_000)
            members.append(Machine(number: number, at: Founder("n\(number)", at: "n\(number)"), clock: clock, seed: seed))
        }
        members.forEach(start)
    }

    override func settings(of member: Machine) -> StartSettings {
        var settings = StartSettings()
        settings.mode = .all
        settings.founders = members.map { Founder($0.listing.named) }
        settings.name = member.name
        return settings
    }

    override func attempt(_ work: StartWork, on member: Machine) {
        do { advanceStart(of: member, .finished(try perform(work, on: member))) } catch { report("recovery", member, "\(error)") }
    }

    override func inspect(_ member: Machine, _ process: Machine.Process) {
        if member.isLeader { deltas += process.node.replica.record?.write?.entries.count(where: \.isDelta) ?? 0 }
        process.node.replica.record?.removeAll()
        afterStep(member)
    }

    /// As the server does.
    override func stop(_ member: Machine, after failure: ReplicaFailure) {
        failures.append((member.number, failure))
        end(member, resets: true)
        if case .diverged = failure { #expect(throws: Never.self) { try member.disk.removeSnapshots() } }
        if failure.isRepairable { restart(member, after: .milliseconds(100)) }
    }

    @discardableResult
    func run(for limit: Interval = .seconds(20), until isDone: () -> Bool = { false }) -> Bool {
        let end = time + limit
        while !isDone(), time < end, let event = queue.next() {
            now = event.at
            dispatch(event)
        }
        return isDone()
    }

    func entry(of key: Bytes, on member: Machine) -> KeyEntry? { member.process?.node.replica.entry(of: key) }

    /// Repeats the write until the leader has the value.
    func put(_ key: Bytes, _ value: Bytes) -> Bool {
        for _ in 0..<10 where run(until: { leader?.process?.node.replica.featureLevel == .newest }) {
            guard let leader else { continue }
            let isUnchanged = Condition(.key(key), .equal, .modified(entry(of: key, on: leader)?.modified ?? 0))
            let command = Command.transaction(Transaction(if: [isUnchanged], [.set(key: key, value: .data(value))]))
            ask(leader, .write(command.encode(), session: 0, sequence: 0), for: .closure { _ in }, until: time + .seconds(2))
            if run(for: .seconds(2), until: { self.leader.flatMap { entry(of: key, on: $0) }?.value == .data(value) }) { return true }
        }
        return false
    }

    func allHave(_ key: Bytes, _ value: Bytes) -> Bool { members.allSatisfy { entry(of: key, on: $0)?.value == .data(value) } }

    func flipBit(of key: Bytes, on member: Machine) {
        guard let process = member.process, var damaged = entry(of: key, on: member), case .data(let value) = damaged.value else { return }
        var bytes = value.withUnsafeBytes { Array($0) }
        bytes[200] ^= 4
        damaged.value = .data(Bytes(bytes))
        process.node.replica.core.keyspace.contents.map.update(key) { old in
            var record = Record(damaged)
            record.lineage = old?.lineage ?? record.lineage
            return record
        }
    }
}

@Suite("Values that are damaged in memory")
struct DamagedValueTests {
    private let key: Bytes = "pod"
    private func value(_ generation: Int) -> Bytes {
        Bytes(utf8: "\(generation):" + (0..<110).map { "\(100 + $0 * 7)," }.joined())
    }

    @Test("A delta never carries the damage on, and only the damaged member stops", arguments: DamagedValueRun.Victim.allCases, 1...12)
    fileprivate func damage(victim: DamagedValueRun.Victim, seed: Int) throws {
        let run = DamagedValueRun(seed: UInt64(seed), size: seed % 3 == 0 ? 5 : 3)
        defer { run.dismantle() }
        try #require(run.put(key, value(0)) && run.run { run.allHave(key, value(0)) })
        let leader = try #require(run.leader)
        let damaged = try victim == .follower ? #require(run.members.first { $0 !== leader }) : leader
        var isFlipped = victim != .leaderAfterProposal
        if isFlipped { run.flipBit(of: key, on: damaged) }
        if victim == .leadersSnapshot || seed % 2 == 0 {
            damaged.process?.node.replica.demandSnapshot()
            run.run(for: .seconds(1))
        }
        if victim == .leadersSnapshot {
            run.crash(damaged, nil, down: .milliseconds(10))
            run.run(for: .seconds(3))
            if let other = run.leader, other !== damaged {
                for member in run.members where member !== damaged { run.crash(member, nil, down: .milliseconds(10)) }
                damaged.input.turn.electionTimerExpires = true
                run.run(for: .seconds(3))
            }
        }
        var served: Set<Value> = []
        run.afterStep = { [unowned run, key] member in
            if !isFlipped, run.deltas > 0 {
                isFlipped = true
                run.flipBit(of: key, on: damaged)
            }
            if let entry = run.entry(of: key, on: member), entry.version > 1 { served.insert(entry.value) }
        }
        for generation in 1...4 { try #require(run.put(key, value(generation))) }
        #expect(run.run { run.allHave(key, value(4)) })
        #expect(served.isSubset(of: (1...4).map { .data(value($0)) }))
        #expect(run.violation == nil && run.deltas >= 2)
        #expect(run.failures.allSatisfy { $0.member == damaged.number && $0.failure.isRepairable })
        #expect(run.failures.count == (victim == .follower || victim == .leaderAfterProposal ? 1 : 0))
    }

    @Test("If no member can apply a delta, each stops and keeps its snapshots")
    func damageEverywhere() throws {
        let run = DamagedValueRun(seed: 1, size: 3)
        defer { run.dismantle() }
        try #require(run.put(key, value(0)) && run.run { run.allHave(key, value(0)) })
        var isFlipped = false
        run.afterStep = { [unowned run, key] _ in
            guard !isFlipped, run.deltas > 0 else { return }
            isFlipped = true
            for member in run.members { run.flipBit(of: key, on: member) }
        }
        #expect(!run.put(key, value(1)))
        run.run(for: .seconds(40)) { run.failures.count == 3 }
        #expect(run.failures.count == 3)
        for (_, failure) in run.failures { #expect(!failure.isRepairable && "\(failure)".contains("check this machine's memory")) }
        run.members.forEach(run.start)
        #expect(run.run { run.allHave(key, value(1)) })
    }

    @Test("A cluster that cannot do without a member logs whole values", arguments: [1, 2, 3])
    func smallCluster(size: Int) throws {
        let run = DamagedValueRun(seed: 1, size: size)
        defer { run.dismantle() }
        for generation in 0...4 { try #require(run.put(key, value(generation))) }
        #expect(run.deltas == (size == 3 ? 4 : 0))
    }
}
