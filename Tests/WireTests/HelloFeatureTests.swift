import Base
import Consensus
import Testing
import Wire

@Suite("The strings of a Hello")
struct HelloFeatureTests {
    private static let record = "record=2,0,0,0,free,1f4-5-1f4-1-1f4"

    /// As released versions send them.
    private static let phases = [
        "founding with a majority": ["pledge=", "token=0123456789abcdef"],
        "founding automatically": ["auto=mayRestore", "token=0123456789abcdef"],
        "converting": ["etcd-00000000000000ab=0,a,2,1,9,2,3,1,2,3", "larger-quota=2048"],
        "converting a restored copy": ["etcd-00000000000000ab=0,3,1,1,3,0,3,1,2,3", "larger-quota=2048", "snapshot=feed,7,0"],
        "starting": ["quota=1024", "larger-quota=2048", "auto=leaderless", "token=0123456789abcdef", record, "waking", "starting=17"],
        "running": ["http=h:8401", "quota=1024", "etcd-00000000000000ab=1,a,2,1,2", "origin=restore", record, "auto=led"],
    ]

    @Test("Each phase's strings are understood, and written as they were read", arguments: phases.keys.sorted())
    func released(phase: String) throws {
        let strings = try #require(Self.phases[phase])
        let features = HelloFeatures(strings: strings)
        #expect(features.unknown.isEmpty && features.strings.sorted() == strings.sorted())
    }

    @Test("Numbers land in the fields that released versions mean")
    func fields() throws {
        let features = HelloFeatures(strings: try #require(Self.phases["converting"]) + ["snapshot=feed,7,9"])
        let end = LogPosition(index: 10, term: 2)
        #expect(
            features.conversion
                == ConversionClaim(.holds(EtcdCopy(member: 1, end: end, committed: 9, stage: .used, voters: [1, 2, 3])), in: 0xab))
        #expect(features.restore == RestoreClaim(digest: 0xfeed, revision: 7, cluster: 9) && features.largerQuota == 2_048)
        var copy = CopyState(end: end)
        (copy.revision, copy.writtenMs, copy.committed, copy.hasLeader) = (7, 255, 11, true)
        #expect(HelloFeatures(strings: ["copy=a,2,7,ff,b,1,0"]).copy == copy)
    }

    @Test("The strings of a recovery are written as they were read")
    func recovery() {
        let strings = ["takes=busy", "busy=damaged", "sources=archive", "role=learner,3", "admission=administrator"]
        let features = HelloFeatures(strings: strings)
        #expect(features.strings == strings && features.unknown.isEmpty && features.role == .init(isLearner: true, priority: 3))
        #expect(HelloFeatures(strings: ["busy=later"]).busy == .loading)
    }

    @Test("Unknown and malformed strings survive, and the first of two counts")
    func unknown() {
        let odd = ["later", "later=1", "layout=other", "quota=x", "etcd-zz=1,1,1", "etcd-1=0,1,1,1", "auto=", "="]
        let features = HelloFeatures(strings: ["quota=5"] + odd + ["quota=6"])
        #expect(features.strings == ["quota=5"] + odd)
    }
}
