import Base
import Keyspace
import Testing

@testable import Migrate

@Suite("The checks before a return to etcd")
struct EtcdSurveyTests {
    private func entry(_ key: String, _ created: UInt64, _ modified: UInt64? = nil, lease: UInt64 = 0) -> KeyEntry {
        KeyEntry(
            key: Bytes(utf8: key), value: .data(Bytes(utf8: "\(modified ?? created)")), created: created, modified: modified ?? created,
            version: modified == nil ? 1 : 2, lease: lease)
    }

    @Test("Without history, descent shows in the revisions of the keys")
    func descent() {
        let etcd = [entry("a", 2), entry("b", 3), entry("c", 4)]
        let jumped: UInt64 = 1 << 40
        let table: [(name: String, store: [KeyEntry], revision: UInt64, descends: Bool)] = [
            ("an empty store", [], 9, false),
            ("the same names, written at other revisions", [entry("a", 5), entry("b", 6), entry("c", 7)], 9, false),
            ("one write in common, then others", [entry("a", 2), entry("x", 3)], 9, false),
            ("a key that changed on both sides", [entry("a", 2, 3), entry("b", 3)], 9, false),
            ("changes after a switch-over", [entry("a", 2), entry("b", 3, 6), entry("x", 7)], 9, true),
            ("a lease that has expired in etcd", [entry("a", 2), entry("lock", 1, lease: 7)], 9, true),
            ("an old key deleted after an import", [entry("b", 3), entry("c", 4, jumped)], jumped, true),
            ("a key that etcd got after an import", [entry("a", 2), entry("b", 3)], jumped, false),
        ]
        for row in table {
            var survey = EtcdSurvey()
            for key in Set((etcd + row.store).map(\.key)) {
                survey.add(etcd: etcd.first { $0.key == key }, store: row.store.first { $0.key == key })
            }
            #expect(!survey.isLossless, "\(row.name)")
            #expect(survey.showsDescent(storeRevision: row.revision) == row.descends, "\(row.name)")
        }
    }

    @Test("Only keys that are named after their lease form a queue")
    func queues() {
        var queues = LockQueues()
        for (key, lease) in [("job/1a", 26), ("other/1b", 27), ("job/web", 28), ("job/29", 29), ("job/0", 0)] as [(String, UInt64)] {
            queues.add(entry(key, 2, lease: lease))
        }
        #expect(queues.contended == nil)
        queues.add(entry("job/ff", 3, lease: 255))
        #expect(queues.contended == "job")
    }
}
