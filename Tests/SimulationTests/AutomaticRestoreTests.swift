@testable import Archive
import Base
@testable import Simulation
import Testing

/// Which timeline is chosen depends on the objects' names alone.
@Suite struct AutomaticRestoreTests {
    private let archive = Archive(MemoryStore(), cipher: nil)

    private func add(
        _ cluster: ClusterID, of owner: String?, from parent: ClusterID? = nil, during life: ClosedRange<UInt64>, hasWrites: Bool = true,
        key: String? = nil, through index: Index = 9
    ) throws {
        let timeline = Timeline(cluster: cluster, keyID: key, generation: 1)
        var lineage = parent.map { Lineage().child(of: $0, after: 5) } ?? Lineage()
        lineage.begin(atMs: life.lowerBound)
        lineage.note(writeAt: hasWrites ? index : 0)
        if owner != nil { try archive.put(TimelineLabel(owner: owner, lineage: lineage), on: timeline) }
        for (kind, wallMs) in [(ArchiveObject.Kind.base, life.lowerBound), (.idleMark, life.upperBound)] {
            let end = ArchivePoint(index: index, term: 1, logMs: 1, wallMs: wallMs, revision: 1)
            _ = try archive.put(ArchiveObject(kind, of: timeline, after: 0, end: end)) { nil }
        }
    }

    /// Nil if the restore would wait.
    private func choice(for owner: String, code: String? = nil) -> ClusterID? {
        var request = RestoreRequest(owner: owner)
        request.choice.code = code
        return try? archive.automaticRestore(for: request)?.plan.base.timeline.cluster
    }

    /// The code that a waiting restore prints for that cluster.
    private func code(for cluster: ClusterID, owner: String) throws -> String {
        let error = try #require(throws: ArchiveError.self) { try archive.automaticRestore(for: RestoreRequest(owner: owner)) }
        let line = try #require(
            "\(error)".split(separator: "\n").first { $0.contains(": timeline \(cluster)") && $0.contains("through revision") })
        return String(line.dropFirst(2).prefix { $0 != ":" })
    }

    private func write(to cluster: ClusterID, at wallMs: UInt64) throws {
        let end = ArchivePoint(index: Index(wallMs), term: 1, logMs: wallMs, wallMs: wallMs, revision: wallMs)
        _ = try archive.put(ArchiveObject(.base, of: Timeline(cluster: cluster, keyID: nil, generation: 1), after: 0, end: end)) { nil }
    }

    @Test("A drill's timeline gives way to later writes of its ancestor, or a person chooses", arguments: [true, false], ["a", "dr"])
    func drill(hasWrites: Bool, owner: String) throws {
        try add(1, of: "a", during: 10...20)
        try add(2, of: owner, from: 1, during: 30...60, hasWrites: hasWrites)
        #expect(choice(for: owner) == 2)
        try write(to: 1, at: 50)
        #expect(choice(for: owner) == (hasWrites ? nil : 1))
        guard hasWrites else { return }
        let codes = try [1, 2].map { try code(for: $0, owner: owner) }
        #expect(codes.map { choice(for: owner, code: $0) } == [1, 2])
        try write(to: 1, at: 70)
        #expect(codes.map { choice(for: owner, code: $0) } == [1, nil])
    }

    @Test(
        "An ancestor's later writes count also if its clock was set back, but a mistake before the fork does not", arguments: ["a", "dr"])
    func clockSetBack(owner: String) throws {
        func step(_ number: UInt64, from fromMs: UInt64, to toMs: UInt64) -> ClockStep {
            ClockStep(index: 9, term: 1, number: number, revision: 1, sinceMs: fromMs, fromMs: fromMs, toMs: toMs)
        }
        let timeline = Timeline(cluster: 1, keyID: nil, generation: 1)
        try add(1, of: "a", during: 10...20)
        try add(2, of: owner, from: 1, during: 30...60)
        try archive.put(step(2, from: 50, to: 21), on: timeline)
        try write(to: 1, at: 25)
        #expect(choice(for: owner) == nil)
        try archive.put(step(1, from: 20, to: 49), on: timeline)
        #expect(choice(for: owner) == 2)
    }

    @Test("The writes of the ancestor's own successor count too")
    func forcedSinceDrill() throws {
        try add(1, of: "a", during: 10...20)
        try add(2, of: "dr", from: 1, during: 30...40)
        try add(3, of: "a", from: 1, during: 50...60)
        let code = try code(for: 3, owner: "dr")
        #expect(choice(for: "dr") == nil && choice(for: "dr", code: code) == 3)
    }

    @Test("After a choice, the next disaster restores the newest timeline, whichever code is still set", arguments: [1, 2] as [ClusterID])
    func secondDisaster(chosen: ClusterID) throws {
        try add(1, of: "a", during: 10...20)
        try add(2, of: "dr", from: 1, during: 30...40)
        try write(to: 1, at: 50)
        var request = RestoreRequest(owner: "dr")
        request.choice.code = try code(for: chosen, owner: "dr")
        let restore = try #require(try archive.automaticRestore(for: request))
        var lineage = try archive.label(of: restore.plan.base.timeline).lineage.child(of: chosen, after: 5)
        lineage.begin(atMs: 60)
        lineage.replace(restore.passedOver)
        lineage.note(writeAt: 9)
        try archive.put(TimelineLabel(owner: "dr", lineage: lineage), on: Timeline(cluster: 3, keyID: nil, generation: 1))
        try write(to: 3, at: 70)
        #expect(choice(for: "dr", code: request.choice.code) == 3)
        try write(to: 1, at: 80)
        #expect(choice(for: "dr", code: request.choice.code) == nil)
    }

    @Test("A descendant is restored, unless its parent has outlived it", arguments: [true, false], [true, false])
    func ownDescendant(isOutlived: Bool, hasWrites: Bool) throws {
        try add(1, of: "a", during: 10...(isOutlived ? 45 : 20))
        try add(2, of: "a", from: 1, during: 30...40, hasWrites: hasWrites)
        #expect(choice(for: "a") == (!isOutlived ? 2 : hasWrites ? nil : 1))
        #expect(try archive.obstaclesToRestoring().count == (isOutlived && hasWrites ? 1 : 0))
    }

    @Test("Another owner's descendant is never taken for one's own, and may have replaced it", arguments: [true, false], [true, false])
    func foreignDescendant(isOutlived: Bool, hasWrites: Bool) throws {
        try add(1, of: "a", during: 10...(isOutlived ? 35 : 20))
        #expect(choice(for: "b") == 1)
        try add(2, of: "b", from: 1, during: 30...40, hasWrites: hasWrites)
        #expect(choice(for: "a") == (isOutlived || !hasWrites ? 1 : nil))
        #expect(choice(for: "b") == 2)
        #expect(try archive.relatives(of: 1, owner: "a", ancestors: []).descendants.isEmpty)
    }

    @Test("A cluster that only serves reads is not dropped for a parent that ran beside it for a while")
    func overlap() throws {
        try add(1, of: "a", during: 10...35)
        try add(2, of: "a", from: 1, during: 30...40, hasWrites: false)
        #expect(choice(for: "a") == nil)
    }

    @Test("A timeline of an earlier version may be anybody's")
    func unlabelled() throws {
        try add(1, of: nil, during: 10...20)
        #expect(choice(for: "a") == 1)
        try add(2, of: "a", during: 30...40)
        #expect(choice(for: "a") == nil)
    }

    @Test("A timeline under the old key blocks a restore only if it has more entries", arguments: [8, 9, 10] as [Index])
    func rekeyed(oldEnd: Index) throws {
        try add(1, of: "a", during: 30...30)
        try add(1, of: "a", during: oldEnd < 9 ? 20...20 : 31...31, key: "0123abcd", through: oldEnd)
        #expect(choice(for: "a") == (oldEnd <= 9 ? 1 : nil))
    }
}
