@testable import Archive
import Base
import Consensus
import Health
@testable import Start
import Testing

private let modes = BootstrapMode.allCases

@Suite("Advice that gives up data needs evidence")
struct RecoveryEvidenceTests {
    /// n1 of three voters, after it has had time to offer its remedies.
    private func scene(_ mode: BootstrapMode, _ arrange: (inout StartScene) -> Void = { _ in }) throws -> StartScene {
        var scene = StartScene(mode)
        scene.entries = [.command, .command]
        scene.lasting = 25
        arrange(&scene)
        _ = try scene.outcome()
        return scene
    }

    @Test("An unrelated member with another name counts as silence at its address", arguments: modes, ["staging", "n3"])
    func bystander(mode: BootstrapMode, name: String) throws {
        var scene = try scene(mode) {
            $0.add([2], in: 2, of: [2], token: "staging", telling: StartScene.rival(of: nil)) {
                $0.name = name
                $0.from = 77
            }
        }
        #expect(scene.kinds == [.start, .rebuild] && scene.diagnosis.rivals.isEmpty && scene.diagnosis.cause == .noQuorum)
        scene.settings.choice.code = scene.codes.first
        #expect(try scene.outcome() == "rebuild" && scene.seconds == 20)
    }

    @Test("A member of the same cluster at the wrong address blocks the rebuild", arguments: modes)
    func misdirection(mode: BootstrapMode) throws {
        let scene = try scene(mode) {
            $0.voters = [1, 2, 3, 4, 5]
            $0.add([3], in: 1, of: [1, 2, 3, 4, 5], .leaderless)
            $0.answers[2] = $0.answers[3]
        }
        #expect(scene.remedies == [.wait(.addresses)] && scene.diagnosis.cause == .misdirected)
    }

    @Test("Following comes first only for a relative, also on a held member", arguments: modes, [1, 7, nil] as [ClusterID?])
    func namesake(mode: BootstrapMode, parent: ClusterID?) throws {
        let scene = try scene(mode) {
            $0.add([2], in: 2, of: [2], telling: StartScene.rival(of: parent)) {
                $0.from = 77
                $0.features.isRestored = parent != nil
            }
        }
        #expect(scene.kinds == (parent == 1 ? [.follow] : [.start, .rebuild, .follow]))
        #expect(scene.obstacle.contains("replaces all data of n1") == (parent != 1))
        #expect(scene.obstacle.contains("Or instead, to join") == (parent != 1))
        #expect(scene.rebuild?.toStop ?? [] == (parent != 1 && scene.diagnosis.cause == .held ? ["n2"] : []))
    }

    @Test("The archive shows that a cluster is a descendant, although its member has lost the record")
    func descendantWithoutRecord() throws {
        let scene = try scene(.auto) {
            $0.settings.archive = "url"
            $0.archived = Relatives(descendants: [(2, StartScene.rival().lineage, nil)])
            $0.add([2], in: 2, of: [2])
        }
        #expect(scene.kinds == [.follow] && scene.diagnosis.cause == .held)
    }

    @Test("Failed handshakes block a rebuild only while they alone could be a quorum", arguments: modes)
    func handshakes(mode: BootstrapMode) throws {
        #expect(try scene(mode) { $0.refusing = [2, 3] }.remedies == [.wait(.certificates(["n2", "n3"]))])
        var scene = try scene(mode) { $0.refusing = [2] }
        #expect(
            scene.kinds == [.correctCertificates, .start, .rebuild] && scene.rebuild?.unheard == ["n2"]
                && scene.obstacle.contains("may hold more"))
        scene.settings.choice.code = scene.codes.first
        #expect(try scene.outcome() == "rebuild")
    }

    @Test("An archive that is missing, foreign, unreadable or silent may hold more, and the rebuild waits for it", arguments: modes)
    func unknownArchive(mode: BootstrapMode) throws {
        let states: [(reason: String?, arrange: (inout StartScene) -> Void)] = [
            (nil, { $0.archived = StartScene.archive(through: 2) }), ("is missing or empty", { $0.archived = Relatives(isEmpty: true) }),
            ("has nothing of this cluster", { $0.archived = Relatives() }), ("cannot be read (denied)", { $0.archiveFailure = "denied" }),
            ("does not answer", { _ in }),
        ]
        for state in states {
            var scene = try scene(mode) {
                $0.settings.archive = "url"
                $0.empty([2, 3])
                state.arrange(&$0)
            }
            let doubt = state.reason.map { "url \($0)" }
            #expect(scene.rebuild?.archiveDoubt == doubt && scene.diagnosis.archiveProblem == doubt ?? "")
            #expect(scene.obstacle.contains("may hold more") == (doubt != nil))
            scene.settings.choice.code = scene.codes.first
            #expect(try scene.outcome() == "rebuild" && scene.seconds == (doubt == nil ? 0 : 20))
        }
    }

    @Test("Later writes under another key are named with that key", arguments: [2, 9] as [Index])
    func otherKey(archivedThrough: Index) throws {
        let scene = try scene(.all) {
            $0.settings.archive = "url"
            $0.archived = StartScene.archive(through: archivedThrough)
            $0.archived?.ownTimeline = nil
            $0.archived?.lockedTimeline = Timeline(cluster: 1, keyID: "0123abcd", generation: 1)
        }
        let texts = [scene.obstacle, scene.diagnosis.archiveProblem]
        #expect(scene.rebuild?.timeline == nil && texts.allSatisfy { $0.contains("key 0123abcd") == (archivedThrough == 9) })
    }

    @Test("A member that cannot read the archive leaves the offer to one that can")
    func archiveReader() throws {
        let scene = try scene(.all) {
            $0.voters = [1, 2, 3, 4, 5]
            $0.settings.archive = "url"
            $0.archived = Relatives(isEmpty: true)
            $0.add([2], in: 1, of: [1, 2, 3, 4, 5], .leaderless) {
                $0.features.sources = .archive
                $0.archive = ArchiveSettings()
                $0.archive?.url = "url"
            }
        }
        #expect(scene.remedies.last == .wait(.archiveReader("n2")))
    }

    @Test("A fork is dated after the log's file and its last write, and a slow clock is named first", arguments: modes, [true, false])
    func slowClock(mode: BootstrapMode, isInFile: Bool) throws {
        let dataMs = StartScene.wallMs + 120_000
        var scene = try scene(mode) { if isInFile { $0.facts.segmentTimes = [(1, dataMs)] } else { $0.entryMs = dataMs } }
        #expect(scene.remedies.dropLast().last == .correctClock(of: "n1", dataMs: dataMs))
        scene.settings.choice.code = scene.codes.first
        #expect(try scene.outcome() == "rebuild" && scene.begun?.lineage.forkMs(from: 1) ?? 0 > dataMs + 20_000)
        scene.settings.forcesNewCluster = true
        #expect(try scene.outcome() == "force" && scene.begun?.lineage.forkMs(from: 1) == dataMs + 1_000)
    }

    @Test("The record dates a rebuild if the slow clock has touched the log's file", arguments: modes)
    func slowClockAfterRestart(mode: BootstrapMode) throws {
        var record = StartRecord(cluster: 1)
        record.activeMs = StartScene.wallMs + 3_600_000
        var scene = try scene(mode) {
            $0.facts.record = record
            $0.facts.segmentTimes = [(1, StartScene.wallMs)]
        }
        scene.settings.choice.code = scene.codes.first
        #expect(try scene.outcome() == "rebuild" && scene.begun?.lineage.forkMs(from: 1) ?? 0 > record.activeMs + 20_000)
    }

    @Test("A code that is not on offer is named, and delays no start", arguments: modes)
    func mistypedCode(mode: BootstrapMode) throws {
        var scene = try scene(mode)
        let code = try #require(scene.codes.first)
        #expect(!scene.obstacle.contains("not on offer"))
        for typo in [String(code.dropLast()), "rebuild-x\(code.dropFirst(9))", "\(FollowCode(5, replacing: 6))"] {
            scene.settings.choice.code = typo
            scene.lasting = 4
            #expect(try scene.outcome() == "run" && scene.seconds == 4 && scene.obstacle.hasSuffix("\(typo), is not on offer."))
        }
        scene.add([2, 3], in: 1, of: [1, 2, 3])
        #expect(try scene.outcome() == "run" && !scene.obstacle.contains("not on offer"))
    }

    @Test("A listed member that answers is never said to be missing from the list")
    func staleList() throws {
        let scene = try scene(.auto) {
            $0.voters = [1, 2, 3, 4, 5]
            $0.empty([2, 4, 5])
        }
        #expect(scene.remedies.first == .start(["n2", "n3", "n4", "n5"], areListed: true))
    }
}
