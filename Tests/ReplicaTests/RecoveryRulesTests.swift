@testable import Archive
import Base
import Consensus
import Health
@testable import Start
import Testing

private let forms = [DataSummary.Form.intact, .damaged, .etcd]
private let modes = BootstrapMode.allCases

@Suite("Each rule of recovery, with intact, damaged and etcd's data, in each bootstrap mode")
struct RecoveryRulesTests {
    private func scene(_ form: DataSummary.Form, _ mode: BootstrapMode, voters: Int = 3, _ arrange: (inout StartScene) -> Void)
        -> StartScene
    {
        var scene = StartScene(mode, listing: voters)
        (scene.form, scene.voters, scene.entries) = (form, Array(1...voters), [.command, .command])
        arrange(&scene)
        return scene
    }

    private func copy(through index: Index, term: Term = 1) -> CopyState {
        var copy = CopyState(end: LogPosition(index: index, term: term))
        (copy.revision, copy.writtenMs) = (index.rawValue + 100, 86_400_000)
        return copy
    }

    private func archive(through index: Index) -> Relatives { StartScene.archive(through: index) }

    @Test("A member is held when one of its voters was forced, unless its cluster has a leader or later writes", arguments: forms, modes)
    func forcedVoter(form: DataSummary.Form, mode: BootstrapMode) throws {
        func outcome(_ arrange: (inout StartScene) -> Void) throws -> String {
            var scene = scene(form, mode) {
                $0.add([2], in: 2, of: [2], telling: StartScene.rival())
                arrange(&$0)
            }
            return try scene.outcome()
        }
        func active(at time: UInt64) -> StartRecord {
            var record = StartRecord(cluster: 1)
            (record.activeMs, record.activeThrough) = (time, 2)
            return record
        }
        #expect(try outcome { _ in } == "superseded")
        #expect(try outcome { $0.add([3], in: 1, of: [1, 2, 3]) } == "run")
        #expect(try outcome { $0.facts.record = active(at: 501) } == "run")
        #expect(try outcome { $0.add([3], in: 1, of: [1, 2, 3], .leaderless, telling: active(at: 501)) } == "run")
        #expect(
            try outcome { $0.add([2], in: 2, of: [2], telling: StartScene.rival(hasWrites: false)) }
                == (mode == .auto ? "run" : "superseded"))
        // etcd saves no time, and 0.3.0 only under auto. A file's time counts only then.
        #expect(try outcome { $0.facts.segmentTimes = [(1, 501)] } == (mode == .auto && form != .etcd ? "superseded" : "run"))
        #expect(try outcome { ($0.facts.segmentTimes, $0.facts.record) = ([(1, 501)], active(at: 499)) } == "superseded")
        // A clock that was years ahead: this member's, a peer's, the first leader's, or the archiver's.
        let future: UInt64 = 100_000_000_000
        #expect(try outcome { $0.facts.record = active(at: future) } == "superseded")
        #expect(try outcome { $0.add([3], in: 1, of: [1, 2, 3], .leaderless, telling: active(at: future)) } == "superseded")
        #expect(try outcome { ($0.entryMs, $0.facts.segmentTimes) = (future, [(1, future)]) } == "superseded")
        #expect(try outcome { ($0.settings.archive, $0.archived) = ("url", Relatives(ownMs: future)) } == "superseded")
    }

    @Test("Where a quorum was replaced, installers get their log line, and a held member never gives it", arguments: forms, modes)
    func replacedQuorum(form: DataSummary.Form, mode: BootstrapMode) throws {
        var scene = scene(form, mode) { $0.add([2, 3], in: 2, of: [2, 3], telling: StartScene.rival()) { $0.isReceiverRemoved = true } }
        #expect(try scene.outcome() == (mode == .auto ? "superseded" : form == .etcd ? "refuse" : "run"))
        #expect(scene.notes.count { $0 == .replaced(by: 2) } == (mode == .auto ? 0 : 1))
    }

    @Test("A removed member's data is set aside only under auto, and only on a leader's word", arguments: forms, modes)
    func removal(form: DataSummary.Form, mode: BootstrapMode) throws {
        let elsewhere = form == .etcd ? "refuse" : "run"
        var scene = scene(form, mode) { $0.add([2], in: 1, of: [2, 3], at: 9) { $0.isReceiverRemoved = true } }
        #expect(try scene.outcome() == (mode == .auto ? "set aside" : elsewhere))
        scene.answers[2]?.features.auto = .leaderless
        #expect(try scene.outcome() == (mode == .auto ? "run" : elsewhere))
    }

    @Test("A rebuild does nothing beside a quorum, nor while a voter repairs its data", arguments: forms, modes)
    func rebuildBesideQuorum(form: DataSummary.Form, mode: BootstrapMode) throws {
        var scene = scene(form, mode) { $0.lasting = 4 }
        try scene.takeFirstCode()
        scene.add([2, 3], in: 1, of: [1, 2, 3], .leaderless) { $0.features.copy = copy(through: 2) }
        #expect(try scene.outcome() == "run" && scene.notes.contains { "\($0)".contains("a quorum of the cluster answers") })
        scene.answers = [:]
        scene.failures = [2: .repairing]
        #expect(try scene.outcome() == "wait")
    }

    @Test("A rebuild never passes over a better copy, and its code lapses when that copy grows", arguments: forms, modes)
    func rebuildBesideBetterCopy(form: DataSummary.Form, mode: BootstrapMode) throws {
        let holders: [(text: String, give: (inout StartScene, Index) -> Void)] = [
            (
                "n2's: it has revision 103",
                { scene, end in scene.add([2], in: 1, of: [1, 2, 3, 4, 5], .leaderless) { $0.features.copy = copy(through: end) } }
            ),
            ("the archive: it has revision 203", { ($0.settings.archive, $0.archived) = ("url", archive(through: $1)) }),
        ]
        for holder in holders {
            var scene = scene(form, mode, voters: 5) { $0.empty([2, 3, 4, 5]) }
            scene.lasting = 4
            holder.give(&scene, 2)
            try scene.takeFirstCode()
            #expect(try scene.outcome() == (form == .etcd ? "force" : "rebuild"))
            holder.give(&scene, 3)
            scene.lasting = 25
            #expect(try scene.outcome() == "run" && scene.obstacle.contains("The best copy is \(holder.text)"), "\(scene.obstacle)")
            let codes = scene.codes
            holder.give(&scene, 4)
            #expect(try scene.outcome() == "run" && scene.codes.count == 1 && scene.codes != codes)
        }
    }

    @Test("Probing a host that is switched off does not keep a member with etcd's files from deciding")
    func slowProbe() throws {
        var scene = scene(.etcd, .majority) { $0.add([2], in: 2, of: [2], telling: StartScene.rival()) }
        scene.probeTime = .seconds(5)
        #expect(try scene.outcome() == "superseded")
    }

    @Test("A higher term beats a longer log")
    func betterCopies() throws {
        var scene = scene(.intact, .auto, voters: 5) {
            $0.add([2], in: 1, of: [1, 2, 3, 4, 5], .leaderless) { $0.features.copy = copy(through: 1, term: 2) }
        }
        scene.lasting = 4
        #expect(try scene.outcome() == "run" && scene.rebuild?.member == "n2")
    }

    @Test("A rebuild gives way to a member that greets at the last moment, but does not wait for ever", arguments: modes)
    func rebuildBesideLatecomer(mode: BootstrapMode) throws {
        var scene = scene(.intact, mode) { $0.lasting = 4 }
        try scene.takeFirstCode()
        scene.add([2], in: 1, of: [1, 2, 3], .leaderless)
        scene.latecomers = [2]
        #expect(try scene.outcome() == "run")
        scene.latecomers = []
        scene.silentFrom = 0
        #expect(try scene.outcome() == "rebuild" && scene.seconds == 20)
    }

    @Test("The advice does not name a copy whose member has since been lost", arguments: modes)
    func adviceAfterLoss(mode: BootstrapMode) throws {
        var scene = scene(.intact, mode, voters: 5) {
            $0.add([2], in: 1, of: [1, 2, 3, 4, 5], .leaderless) { $0.features.copy = copy(through: 5) }
        }
        scene.silentFrom = 5
        scene.lasting = 8
        // It may only be restarting with its code.
        #expect(try scene.outcome() == "run" && !scene.obstacle.contains("rebuild-"), "\(scene.obstacle)")
        scene.lasting = 26
        #expect(try scene.outcome() == "run" && scene.obstacle.contains("The best copy is n1's"), "\(scene.obstacle)")
    }

    @Test("--force-new-cluster asks nobody, and says what it knows to be missing", arguments: forms, modes)
    func plainForce(form: DataSummary.Form, mode: BootstrapMode) throws {
        var scene = scene(form, mode) { $0.add([2, 3], in: 1, of: [1, 2, 3]) }
        (scene.settings.forcesNewCluster, scene.facts.committed) = (true, form == .etcd ? 0 : 7)
        #expect(try scene.outcome() == (form == .damaged ? "refuse" : "force"))
        #expect(scene.notes.contains { "\($0)".contains("lacks committed entries") } == (form == .intact))
    }

    @Test("A learner that was forced holds the old voters", arguments: modes)
    func forcedLearner(mode: BootstrapMode) throws {
        var scene = scene(.intact, mode) { $0.add([4], in: 2, of: [4], telling: StartScene.rival()) }
        scene.learners = [.init(id: 4, name: "n4", address: "h:4", standing: .learner)]
        #expect(try scene.outcome() == "superseded")
    }

    @Test("A restored backup of any cluster holds the members at whose voter's address it began", arguments: modes)
    func restoredBackup(mode: BootstrapMode) throws {
        var scene = scene(.intact, mode) { $0.add([2], in: 2, of: [2], telling: StartScene.rival(of: 7)) { $0.features.isRestored = true } }
        #expect(try scene.outcome() == "superseded")
        scene.facts.record = StartRecord(cluster: 1)
        scene.facts.record?.activeMs = 501
        #expect(try scene.outcome() == "run")
    }

    @Test("A cluster that begins from one that never started dates both forks")
    func forkOfUnstartedParent() {
        var lineage = StartScene.rival().lineage.child(of: 2, after: 9).child(of: 3, after: 10)
        lineage.begin(atMs: 900)
        #expect([1, 2, 3].map(lineage.forkMs) == [500, 900, 900])
    }

    @Test("Without a quorum, the member names the best copy and the step, with the harmless one first", arguments: forms, modes)
    func advice(form: DataSummary.Form, mode: BootstrapMode) throws {
        var scene = scene(form, mode, voters: 5) {
            $0.add([2], in: 1, of: [1, 2, 3, 4, 5], .leaderless) { $0.features.copy = copy(through: 5) }
        }
        (scene.lasting, scene.settings.archive, scene.archived, scene.settings.choice.deployment) = (
            4, "url", archive(through: 4), .variables
        )
        #expect(try scene.outcome() == "run")
        let phrases = [
            "Start n3, n4, n5", "restart n2 with SWIFTWATER_RECOVERY_CHOICE=rebuild-", "revision 105 (entry 5 of term 1, 1970-01-02",
        ]
        let places = phrases.compactMap { scene.obstacle.firstRange(of: $0)?.lowerBound }
        #expect(places.count == phrases.count && places == places.sorted() && !scene.obstacle.contains("force"), "\(scene.obstacle)")
        guard form != .etcd else { return }
        (scene.archived, scene.settings.forcesNewCluster, scene.facts.hasSpentForce) = (archive(through: 6), true, true)
        #expect(try scene.outcome() == "run" && scene.obstacle.contains("The best copy is the archive"))
        #expect(scene.obstacle.contains("--force-new-cluster is being ignored"))
    }
}
