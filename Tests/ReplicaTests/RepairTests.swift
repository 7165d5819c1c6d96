import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Storage
import Testing
import VirtualDisk

/// The rules of a repair, on logs that are written by hand. The simulator and Tests/python/faults have whole clusters.
@Suite("Repair") struct RepairTests {
    private static let configuration = Configuration(members: (1...3).map { .init(id: MemberID($0), name: "n\($0)", address: "h:\($0)") })
    private let limits = {
        var limits = StorageLimits()
        (limits.segmentBytes, limits.leastSegmentBytes) = (24 << 10, 24 << 10)
        limits.readBytes = 4 << 10
        return limits
    }()

    /// A member's disk with one entry for each of `terms`, in one frame. Those at the indexes `damaged` have a flipped bit.
    private func disk(_ member: MemberID, _ terms: [Term], committed: Index, damaged: [Int] = [], term: Term = 5) throws -> VirtualDisk {
        let disk = VirtualDisk()
        let identity = Identity(member: member, name: "n", cluster: 9, configuration: Self.configuration.encode())
        let entries = zip(1..., terms).map { Entry(term: $1, index: Index($0), kind: .noOperation, timeMs: 1, data: Bytes()) }
        _ = try Storage.rewrite(try Storage.make(identity, in: disk, limits: limits), in: disk, limits: limits) {
            $0.note(committed: committed)
            $0.write(token: 1, hardState: HardState(term: term), truncateFrom: nil, entries: entries)
        }
        for index in damaged {
            disk.damage(.segment(1)) { $0[Format.framesStart + Format.frameHeaderBytes + index * Frame.size(of: entries[0]) - 1] ^= 1 }
        }
        return disk
    }

    /// Lets the first member repair for ten seconds. The others answer from their disks; members without one are silent.
    /// The `hung` member says what it holds, but sends none of it.
    private func repair(_ own: some DirectoryImage, _ others: VirtualDisk..., hung: MemberID? = nil, afterScan: () -> Void = {}) throws
        -> Repair
    {
        let failure = RecoveryFailure.damaged(Damage(.segment(1), at: 0, ""))
        var repair = try Repair(failure, in: own, storageLimits: limits, now: .zero)
        var others = try others.map { try Repair(failure, in: $0, storageLimits: limits, now: .zero) }
        afterScan()
        for now in (0..<100).map({ Instant.zero + .milliseconds(100 * $0) }) {
            for question in repair.questions(now: now) {
                let hangs = question.peer.id == hung && question.fetch.isForData
                let place = hangs ? nil : others.firstIndex { $0.identity.member == question.peer.id }
                repair.heard(try place.map { try others[$0].answer(question.fetch) }, to: question.call, now: now)
            }
        }
        return repair
    }

    /// Nil when a start finds damage.
    private func terms(on disk: VirtualDisk) -> [Term]? {
        guard case .member(let recovered) = try? Storage.recover(from: disk, limits: limits) else { return nil }
        return recovered.tail.map(\.term)
    }

    @Test("Each entry comes from whoever has it whole, though every copy of its frame is damaged")
    func recordByRecord() throws {
        let own = try disk(1, [1, 1, 2, 2], committed: 4, damaged: [2, 3])
        let done = try repair(
            own, disk(2, [1, 1, 2, 2], committed: 4, damaged: [1, 2, 4]), disk(3, [1, 1, 2, 2], committed: 4, damaged: [3]))
        #expect(try done.result?.get().fetchedEntries == 2 && terms(on: own) == [1, 1, 2, 2])
    }

    @Test("An entry that is damaged during the repair is fetched, or reported as lost", arguments: [true, false])
    func damagedMeanwhile(othersHaveIt: Bool) throws {
        let own = try disk(1, [1, 1, 1], committed: 3, damaged: [2])
        let others = try [2, 3].map { try disk($0, [1, 1, 1], committed: 3, damaged: othersHaveIt ? [] : [1]) }
        let done = try repair(own, others[0], others[1]) {
            own.damage(.segment(1)) { $0[Format.framesStart + Format.frameHeaderBytes + 2] ^= 1 }
        }
        #expect(terms(on: own) == (othersHaveIt ? [1, 1, 1] : nil))
        if !othersHaveIt { #expect(done.result == .failure(.lost(Loss(entries: [1...1], behind: nil, snapshots: [], isAlone: false)))) }
    }

    @Test("A last entry that a quorum had written is reported as lost, although no commit hint covers it", arguments: [true, false])
    func lastEntryOfQuorum(isOfQuorum: Bool) throws {
        let own = try disk(1, [1, 1], committed: 1, damaged: [2])
        let second = isOfQuorum ? try disk(2, [1, 1], committed: 1, damaged: [2]) : try disk(2, [1], committed: 1)
        let done = try repair(own, second, disk(3, [1], committed: 1))
        #expect(terms(on: own) == (isOfQuorum ? nil : [1]))
        if isOfQuorum { #expect(done.result == .failure(.lost(Loss(entries: [2...2], behind: nil, snapshots: [], isAlone: false)))) }
    }

    @Test("A repaired log that is longer than a segment can be repaired again")
    func longSegment() throws {
        let disks = try [1, 2, 3].map { try disk($0, [1], committed: 1) }
        let data = Bytes(repeatElement(7, count: 900))
        for disk in disks {
            var remains = try #require(try Remains(disk, limits: limits))
            var draft = try remains.draftLog(behind: .start)
            for index: UInt64 in 1...200 { try draft.append(Entry(term: 1, index: Index(index), kind: .command, timeMs: 1, data: data)) }
            try remains.replaceLog(with: draft)
        }
        let segment = try #require(try disks[0].list().max { $0.size < $1.size })
        disks[0].damage(segment.file) { $0[Format.framesStart + 30 * 4096 + 500] ^= 1 }
        #expect(terms(on: disks[0]) == nil)
        #expect(try repair(disks[0], disks[1], disks[2]).result?.get().fetchedEntries == 1)
        #expect(terms(on: disks[0])?.count == 200)
    }

    @Test("A member whose disk hangs does not block the repair", arguments: [2, 3] as [MemberID])
    func hungSource(hung: MemberID) throws {
        let own = try disk(1, [1, 1, 1], committed: 3, damaged: [2])
        _ = try repair(own, disk(2, [1, 1, 1], committed: 3), disk(3, [1, 1, 1], committed: 3), hung: hung)
        #expect(terms(on: own) == [1, 1, 1])
    }

    @Test("A repair names the member whose records it waits for")
    func slowSource() throws {
        let failure = RecoveryFailure.damaged(Damage(.segment(1), at: 0, ""))
        var repair = try Repair(failure, in: try disk(1, [1, 1], committed: 2, damaged: [2]), storageLimits: limits, now: .zero)
        for question in repair.questions(now: .zero) {
            var other = try Repair(failure, in: try disk(question.peer.id, [1, 1], committed: 2), storageLimits: limits, now: .zero)
            repair.heard(try other.answer(question.fetch), to: question.call, now: .zero)
        }
        #expect(repair.questions(now: .zero + .seconds(1)).map(\.peer.name) == ["n2"] && repair.obstacle == nil)
        #expect(repair.questions(now: .zero + .seconds(3)).isEmpty && repair.obstacle?.contains("records from n2") == true)
    }

    @Test("A removed member that gets no records says that it was removed")
    func removed() throws {
        let failure = RecoveryFailure.damaged(Damage(.segment(1), at: 0, ""))
        var repair = try Repair(failure, in: try disk(1, [1, 1], committed: 2, damaged: [2]), storageLimits: limits, now: .zero)
        let without = Configuration(members: Array(Self.configuration.members.dropFirst()), removed: [1])
        repair.learn(PlacedConfiguration(index: 3, configuration: without))
        for question in repair.questions(now: .zero) { repair.heard(nil, to: question.call, now: .zero) }
        #expect(repair.obstacle?.hasPrefix("this member was removed") == true)
    }

    @Test("An entry of the same index and another term is no substitute: the repair waits for the silent member")
    func otherTerm() throws {
        let (own, stale) = (try disk(1, [1, 2, 4], committed: 1, damaged: [2]), try disk(2, [1, 3], committed: 1))
        let waiting = try repair(own, stale)
        #expect(waiting.result == nil && waiting.obstacle == "waiting for a leader, or for n3")
        _ = try repair(own, stale, disk(3, [1, 2], committed: 1))
        #expect(terms(on: own) == [1, 2, 4])
    }

    @Test("An entry that only this member had is dropped above every commit hint, and stops the member at or below one", arguments: [2, 3])
    func nobodyHoldsIt(hint: UInt64) throws {
        let own = try disk(1, [1, 1, 1, 1], committed: Index(hint), damaged: [3])
        let done = try repair(own, disk(2, [1, 1], committed: 2), disk(3, [1], committed: 1))
        #expect(terms(on: own) == (hint == 2 ? [1, 1] : nil))
        if hint == 3 { #expect(done.result == .failure(.lost(Loss(entries: [3...3], behind: nil, snapshots: [], isAlone: false)))) }
    }

    @Test("A member whose last frame is known to be its last needs only the damaged entries, not every voter")
    func knownEnd() throws {
        let own = try disk(1, [1, 1, 1], committed: 1, damaged: [2])
        _ = try repair(own, disk(2, [1, 1], committed: 1))
        #expect(terms(on: own) == [1, 1, 1])
    }

    @Test("A member that lost the end of its log waits for every voter, as it cannot know what it acknowledged")
    func unknownEnd() throws {
        let (own, behind) = (try disk(1, [1, 1, 1], committed: 1), try disk(2, [1], committed: 1))
        try own.perform([.remove(.segment(1))])
        #expect(try repair(own, behind).result == nil)
        _ = try repair(own, behind, disk(3, [1, 1, 1], committed: 1))
        #expect(terms(on: own) == [1, 1, 1])
    }

    @Test("A learner is awaited for a while, since the lost end of the log may have promoted it", arguments: [true, false])
    func lostPromotion(learnerReturns: Bool) throws {
        let own = try disk(1, [1, 1, 1], committed: 1)
        try own.perform([.remove(.segment(1))])
        let failure = RecoveryFailure.damaged(Damage(.segment(1), at: 0, ""))
        var repair = try Repair(failure, in: own, storageLimits: limits, now: .zero)
        var voter = try Repair(failure, in: try disk(2, [1], committed: 1), storageLimits: limits, now: .zero)
        var learner = try Repair(failure, in: try disk(3, [1, 1, 1], committed: 1), storageLimits: limits, now: .zero)
        let members = Self.configuration.members.prefix(2) + [.init(id: 3, name: "n3", address: "h:3", isVoter: false)]
        repair.learn(PlacedConfiguration(index: 1, configuration: Configuration(members: Array(members))))
        for step: UInt64 in 0..<100 {
            let now = Instant.zero + .milliseconds(100 * step)
            for question in repair.questions(now: now) {
                var answer: Fetched?
                if question.peer.id == 2 { answer = try voter.answer(question.fetch) }
                if question.peer.id == 3, learnerReturns, step >= 10 { answer = try learner.answer(question.fetch) }
                repair.heard(answer, to: question.call, now: now)
            }
        }
        #expect(terms(on: own) == (learnerReturns ? [1, 1, 1] : [1]))
    }

    @Test("A term that was only in the kernel's memory is durable before the repaired log has an entry of it", arguments: 0..<16)
    func unsyncedTerm(steps: Int) throws {
        let own = try disk(1, [1, 1, 1], committed: 3, damaged: [2])
        let later = try disk(1, [], committed: 0, term: 6).content(.state)
        try own.perform(
            [0, Format.blockBytes].map { .write(.state, offset: $0, slices: [Bytes(Array(later[$0..<$0 + Format.sectorBytes]))]) })
        let others = try [2, 3].map { try disk($0, [1, 1, 1, 6], committed: 4, term: 6) }
        _ = try repair(FailingDisk(own, after: steps), others[0], others[1])
        var random = SplitMix64(seed: 1)
        own.crash(.everything, &random)
        if terms(on: own) == nil { _ = try repair(own, others[0], others[1]) }
        #expect(terms(on: own) == [1, 1, 1, 6])
    }

    @Test("A removal that a later leader has overwritten does not keep the removed voter from being asked", arguments: [true, false])
    func overwrittenRemoval(isOverwrittenHere: Bool) throws {
        let own = try disk(1, [1, 1], committed: 2, term: 1)
        let without = Configuration(members: Array(Self.configuration.members.prefix(2)), removed: [3])
        var writes = [Entry(term: 1, index: 3, kind: .configuration, timeMs: 1, data: without.encode())]
        if isOverwrittenHere { writes.append(Entry(term: 2, index: 3, kind: .noOperation, timeMs: 1, data: Bytes())) }
        for entry in writes {
            guard case .member(let found) = try Storage.recover(from: own, limits: limits) else { return }
            _ = try Storage.rewrite(found, in: own, limits: limits) {
                $0.write(token: 1, hardState: HardState(term: 5), truncateFrom: entry.term == 2 ? 3 : nil, entries: [entry])
            }
        }
        own.damage(.segment(1)) { $0[Format.framesStart + Format.frameHeaderBytes + 2] ^= 1 }
        let done = try repair(own, disk(2, [1, 1, 2], committed: 3, damaged: [1]), disk(3, [1, 1, 2], committed: 3))
        #expect(terms(on: own) == [1, 1, 2], "\(String(describing: done.result))")
    }

    /// A disk that has lost its log, and one chunk of its snapshot's head. The first configuration has n1 to `founders`.
    private func diskWithDamagedHead(_ member: MemberID, founders: UInt64, voters: UInt64) throws -> VirtualDisk {
        func encoded(_ count: UInt64) -> Bytes {
            Configuration(members: (1...count).map { .init(id: MemberID($0), name: "n\($0)", address: "a-host-with-a-long-name:\($0)") })
                .encode()
        }
        let disk = VirtualDisk()
        let identity = Identity(member: member, name: "n", cluster: 9, configuration: encoded(founders))
        var keyspace = Keyspace()
        keyspace.beginAnew(at: 7, revision: 10)
        var encoder = SnapshotEncoder(keyspace.frozen(), term: 1, configurationIndex: 7, configuration: encoded(voters), chunkBytes: 64)
        let snapshot = try FirstSnapshot(of: identity, at: LogPosition(index: 7, term: 1), HardState(term: 1), in: disk, limits: limits)
        while let chunk = encoder.next() { try snapshot.append(chunk) }
        try snapshot.finish()
        let chunk = Int(member.rawValue % 2)
        disk.damage(.snapshot(7)) { $0[SnapshotHeader.contentStart + chunk * (SnapshotFormat.chunkHeadBytes + 64) + 20] ^= 1 }
        try disk.perform([.remove(.segment(1))])
        return disk
    }

    @Test("Members whose snapshot heads are all damaged do not wait for voters that were removed")
    func headNamesFewerVoters() throws {
        let disks = try [1, 2, 3].map { try diskWithDamagedHead($0, founders: 5, voters: 3) }
        #expect(try repair(disks[0], disks[1], disks[2]).result?.get().lastIndex == 7)
        #expect(terms(on: disks[0]) == [])
    }

    @Test("Members whose snapshot heads are all damaged wait for a voter that was added")
    func headNamesMoreVoters() throws {
        let disks = try [1, 2, 3].map { try diskWithDamagedHead($0, founders: 3, voters: 4) }
        let waiting = try repair(disks[0], disks[1], disks[2])
        #expect(waiting.result == nil && waiting.obstacle == "waiting for a leader, or for n4")
    }

    enum Ruin: CaseIterable { case garbledState, missingState, oldState, foreignSegment }

    private func ruinedDisk(_ ruin: Ruin) throws -> VirtualDisk {
        let own = try disk(1, [1, 2, 2], committed: 3)
        switch ruin {
        case .garbledState: own.damage(.state) { for offset in $0.indices { $0[offset] = 0x55 } }
        case .missingState: try own.perform([.remove(.state)])
        case .oldState: try own.perform([.write(.state, offset: 0, slices: [Bytes(disk(1, [1], committed: 0, term: 1).content(.state))])])
        case .foreignSegment:
            let foreign = try disk(2, [1], committed: 1).content(.segment(1))
            try own.perform([.create(.segment(9), size: foreign.count), .write(.segment(9), offset: 0, slices: [Bytes(foreign)])])
        }
        return own
    }

    @Test("A member that no peer can repair changes nothing, and stays up until a leader answers", arguments: Ruin.allCases)
    func irreparable(ruin: Ruin) throws {
        let own = try ruinedDisk(ruin)
        let before = try own.list().map { own.content($0.file) }
        var stuck = try repair(own, disk(2, [1, 2, 2], committed: 3), disk(3, [1, 2, 2], committed: 3))
        #expect(stuck.result == nil && stuck.isStuck && stuck.own.end == LogPosition(index: 3, term: 2))
        var leaders = stuck.own
        leaders.activity = .leading
        #expect(throws: DiskError.self) { try stuck.answer(.holdings(leaders.configuration)) }
        let later = Instant.zero + .seconds(20)
        for question in stuck.questions(now: later) { stuck.heard(.holdings(leaders), to: question.call, now: later) }
        #expect(stuck.result == .failure(.damaged(try #require(stuck.irreparable))))
        #expect(try own.list().map { own.content($0.file) } == before)
    }

    @Test("A start erases a damaged witness, so that a later torn tail is not taken for damage")
    func damagedWitness() throws {
        let own = try disk(1, [1, 1], committed: 2)
        own.damage(.segment(1)) { $0[Witness.place(turn: 0)] ^= 1 }
        #expect(terms(on: own) == [1, 1])
        own.damage(.segment(1)) {
            $0.replaceSubrange(Format.framesStart + 1_024..<Format.framesStart + 1_536, with: repeatElement(7, count: 512))
        }
        #expect(terms(on: own) == [1, 1])
    }

    @Test("A power failure at any step of a repair loses no entry that only this member holds", arguments: 0..<16)
    func interrupted(steps: Int) throws {
        let own = try disk(1, [1, 1, 1], committed: 3, damaged: [2])
        let others = try [2, 3].map { try disk($0, [1, 1, 1], committed: 3, damaged: [1, 3]) }
        _ = try repair(FailingDisk(own, after: steps), others[0], others[1])
        var random = SplitMix64(seed: UInt64(steps))
        own.crash(.someSectors, &random)
        if terms(on: own) == nil { _ = try repair(own, others[0], others[1]) }
        #expect(terms(on: own) == [1, 1, 1])
    }
}

private final class FailingDisk: DirectoryImage {
    private let disk: VirtualDisk
    private var stepsLeft: Int

    init(_ disk: VirtualDisk, after steps: Int) { (self.disk, stepsLeft) = (disk, steps) }

    func list() throws(DiskError) -> [(file: DiskFile, size: Int)] { try disk.list() }
    func read(_ file: DiskFile, offset: Int, count: Int) throws(DiskError) -> Bytes { try disk.read(file, offset: offset, count: count) }

    func perform(_ steps: [DiskStep]) throws(DiskError) {
        try disk.perform(Array(steps.prefix(stepsLeft)))
        guard steps.count <= stepsLeft else { throw DiskError(call: "pwrite", file: nil, code: 5, message: "", isFull: false) }
        stepsLeft -= steps.count
    }
}
