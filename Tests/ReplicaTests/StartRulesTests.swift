import Base
import Consensus
import Health
@testable import Start
import Testing

private typealias Scene = StartScene

private func rival(of parent: ClusterID? = 1, hasWrites: Bool = true, hold: Hold? = nil) -> StartRecord {
    Scene.rival(of: parent, hasWrites: hasWrites, hold: hold)
}

@Suite struct StartRulesTests {
    private func outcome(_ mode: BootstrapMode = .auto, _ arrange: (inout Scene) -> Void) throws -> String {
        var scene = Scene(mode)
        arrange(&scene)
        return try scene.outcome()
    }

    @Test(
        "A lone member leaves its cluster only if the log has nothing but bookkeeping",
        arguments: [1, 2, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 99])
    func emptiness(kind: UInt64) throws {
        let found = try outcome(.all) { ($0.voters, $0.entries) = ([1], [Entry.Kind(rawValue: kind)]) }
        #expect(found == ([1, 6, 12].contains(kind) ? "leave" : "run"))
    }

    @Test("Absent members and an archive that hangs delay a restart by two seconds, and only under auto", arguments: BootstrapMode.allCases)
    func ordinaryRestart(mode: BootstrapMode) throws {
        var scene = Scene(mode)
        scene.settings.archive = "hangs"
        #expect(try scene.outcome() == "run" && scene.seconds == (mode == .auto ? 2 : 0))
        scene.add([2], in: 1, of: [1, 2, 3])
        #expect(try scene.outcome() == "run" && scene.seconds == 0)
    }

    @Test("A copy is refused while its original answers, unless it is forced")
    func copies() throws {
        var scene = Scene(.all)
        scene.add([1], in: 1, of: [1, 2, 3])
        #expect(try scene.outcome() == "refuse")
        scene.settings.forcesNewCluster = true
        #expect(try scene.outcome() == "force")
    }

    @Test("A force that a crash has interrupted is finished without the flag")
    func interruptedForce() throws {
        var begun = rival()
        begun.isForcing = true
        #expect(try outcome { $0.facts.record = begun } == "force")
    }

    @Test("A volume from before the cluster grew is set aside only on the word of a quorum")
    func soleVoter() throws {
        var scene = Scene()
        (scene.voters, scene.failures) = ([1], [2: .starting])
        #expect(try scene.outcome() == "run" && scene.seconds == 60)
        scene.add([2], in: 1, of: [1, 2, 3], at: 9)
        #expect(try scene.outcome() == "behind")
        scene.add([3], in: 1, of: [1, 2, 3], at: 9)
        #expect(try scene.outcome() == "set aside")
    }

    @Test("A sole voter runs after a power cut has taken an uncommitted change that its learner kept")
    func lostProposal() throws {
        func beside(_ fellow: Int, of voters: [Int], committed: Index = 0) throws -> String {
            try outcome {
                ($0.voters, $0.learners) = ([1], [.init(id: 2, name: "n2", address: "h:2", standing: .joining)])
                $0.add([fellow], in: 1, of: voters, at: 9, nil)
                $0.answers[fellow]?.succession.through = committed
            }
        }
        #expect(try beside(2, of: [1, 2]) == "run")
        #expect(try beside(2, of: [1]) == "run")
        #expect(try beside(2, of: [1, 2], committed: 9) == "behind")
        #expect(try beside(2, of: [1, 2, 3]) == "behind")
        #expect(try beside(2, of: [2, 3]) == "behind")
        #expect(try beside(3, of: [1, 3]) == "behind")
    }

    @Test("A successor has this cluster's owner, has taken writes, and was not outlived")
    func successors() throws {
        #expect(try outcome { $0.add([2], in: 2, of: [2], telling: rival()) } == "superseded")
        #expect(try outcome { $0.add([2], in: 2, of: [2], telling: rival(of: nil)) } == "superseded")
        #expect(try outcome(.majority) { $0.add([2], in: 2, of: [2], telling: rival(of: nil)) } == "run")
        #expect(try outcome { $0.add([2], in: 2, of: [2]) } == "run")
        #expect(try outcome { $0.add([2], in: 2, of: [2], token: "staging", telling: rival()) } == "run")
        #expect(try outcome { $0.add([2], in: 2, of: [2], telling: rival(hasWrites: false)) } == "run")
        #expect(try outcome { $0.add([2], in: 2, of: [2], telling: rival(hold: Hold(cause: .outnumbered, rival: 1))) } == "run")
        let outlived = try outcome {
            $0.add([2], in: 2, of: [2], telling: rival())
            $0.facts.record = StartRecord(cluster: 1)
            $0.facts.record?.activeMs = 501
        }
        #expect(outlived == "run")
    }

    @Test("A claim that was scaled away joins its cluster's descendant, but no cluster that began empty")
    func retiredClaim() throws {
        var scene = Scene()
        (scene.voters, scene.removed) = ([2], [1])
        scene.add([2], in: 2, of: [2], telling: rival())
        #expect(try scene.outcome() == "set aside")
        scene.add([2], in: 2, of: [2], telling: rival(of: nil))
        #expect(try scene.outcome() == "superseded")
    }

    @Test("A rival holds a smaller cluster only if it is awake, and has a place for each of its voters")
    func largerRivals() throws {
        func alone(_ arrange: (inout Scene) -> Void) throws -> String {
            try outcome {
                $0.voters = [1]
                arrange(&$0)
            }
        }
        #expect(try alone { $0.add([2, 3], in: 2, of: [1, 2, 3]) } == "outnumbered")
        #expect(try alone { $0.add([2], in: 2, of: [1, 2, 3]) } == "run")
        #expect(try alone { $0.add([2, 3], in: 2, of: [2, 3]) } == "run")
        #expect(try alone { $0.add([2, 3], in: 2, of: [1, 2, 3]) { $0.features.isWaking = true } } == "run")
    }

    @Test(
        "A hold outlasts a restart, until the member's own cluster is awake",
        arguments: [Hold.Cause.superseded, .outnumbered, .behind, .diverged])
    func holds(cause: Hold.Cause) throws {
        var (scene, record) = (Scene(), StartRecord(cluster: 1))
        record.hold = Hold(cause: cause, rival: 2, forkMs: 500)
        scene.facts.record = StartRecord(line: record.line)
        scene.add([2], in: 1, of: [1, 2, 3]) { $0.features.isWaking = true }
        #expect(try scene.outcome() == cause.rawValue && scene.obstacle.contains("Remedy for cluster"))
        scene.add([2], in: 1, of: [1, 2, 3])
        #expect(try scene.outcome() == "run")
    }

    @Test("The record keeps its former members through a second force, unless the member has moved")
    func formerMembers() {
        var record = rival()
        record.leave(Scene.members([1, 2, 3]).members, as: 1)
        #expect(StartRecord(lines: record.lines) == record && StartRecord(line: record.lines[0]) == rival())
        let otherCluster = StartRecord(cluster: 3)
        #expect(StartRecord(lines: otherCluster.lines + record.lines.dropFirst()) == otherCluster)
        #expect(StartRecord(lines: record.lines.map { $0.replacing("h:2", with: "h:9") })?.formerMembers.map(\.name) == ["n1", "n3"])
        record.leave(Scene.members([1, 4]).members, as: 1)
        #expect(record.formerMembers.map(\.name) == ["n1", "n4", "n2", "n3"])
        record.leave([.init(id: 1, name: "n1", address: "elsewhere:1")], as: 1)
        #expect(record.formerMembers.map(\.name) == ["n1"])
    }

    @Test("A forced member finds a relative at a former address, unless another process has its own")
    func formerAddresses() throws {
        func rivals(of parent: ClusterID?, isCopy: Bool = false) throws -> [String] {
            var scene = Scene(.all, listing: 1)
            var record = StartRecord(cluster: 1, lineage: Lineage().child(of: 7, after: 0))
            record.leave(Scene.members([1, 2, 3]).members, as: 1)
            (scene.voters, scene.lasting, scene.facts.record) = ([1], 3, record)
            scene.add([2], in: 2, of: [2], telling: rival(of: parent))
            if isCopy { scene.add([1], in: 7, of: [1, 2, 3]) }
            #expect(try scene.outcome() == "run")
            return scene.diagnosis.rivals.map(\.name)
        }
        #expect(try [rivals(of: 7), rivals(of: nil), rivals(of: 7, isCopy: true)] == [["n2"], [], []])
    }

    @Test("The longest record fits a sector and a file name, and a damaged one is ignored")
    func format() {
        var record = StartRecord(cluster: ClusterID(.max))
        for _ in 0..<20 {
            record.lineage = record.lineage.child(of: ClusterID(.max), after: .last)
            record.lineage.begin(atMs: Lineage.timeLimit / 2)
        }
        #expect(record.line.utf8.count == 511 && record.lineage.text.utf8.count < 255 - 17 - 12)
        #expect(StartRecord(line: record.line) == record)
        #expect(StartRecord(line: "e" + record.line.dropFirst()) == nil)
        record.activeThrough = .last
        #expect(StartRecord(line: record.line) == record)
        #expect(rival().text == "2,0,0,0,free,1f4-5-1f4-1-1f4")
    }
}
