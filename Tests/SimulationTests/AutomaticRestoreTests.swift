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
    private func choice(for owner: String) -> ClusterID? { try? archive.automaticRestore(for: owner)?.plan.base.timeline.cluster }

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
