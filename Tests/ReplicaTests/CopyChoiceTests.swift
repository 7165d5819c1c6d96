import Base
import Consensus
import Node
import Testing

/// The simulator runs the choice on random histories. These are the cases that its model of etcd does not make.
@Suite("Choosing a copy of etcd's data")
struct CopyChoiceTests {
    private func copy(_ member: MemberID, end: Index, _ stage: EtcdCopy.Stage = .used) -> EtcdCopy {
        EtcdCopy(member: member, end: LogPosition(index: end, term: 2), committed: 3, stage: stage, voters: [1, 2, 3])
    }

    @Test("A voter whose log has grown since the conversion refuses, and a learner's uncommitted entries are dropped")
    func newerThanOrigin() {
        let origin = ConversionOrigin(end: LogPosition(index: 10, term: 2), compared: [1, 2, 3])
        #expect(CopyChoice(own: copy(2, end: 11)).decide([(1, .converted(origin))]) == .refuseNewer(than: 1))
        #expect(CopyChoice(own: copy(4, end: 11)).decide([(1, .converted(origin))]) == .download(from: 1, origin))
    }

    @Test("A member that was left out of a restore does not undo it")
    func leftOutOfRestore() {
        let decision = CopyChoice(own: copy(1, end: 90)).decide([
            (2, .holds(copy(2, end: 3, .restored))), (3, .holds(copy(3, end: 3, .restored))),
        ])
        #expect(decision == .refuseUnrestored)
    }

    @Test("A claim survives its encoding, and counts only in its own cluster")
    func encoding() {
        var random = SplitMix64(seed: 1)
        for _ in 0..<100 {
            let own = copy(MemberID(random.next()), end: Index(random.next()))
            for claim in [ConversionClaim.holds(own), .converted(ConversionOrigin(end: own.end, compared: [own.member]))] {
                let feature = claim.feature(in: 5)
                #expect(ConversionClaim(features: ["quota=1", feature], in: 5) == claim)
                #expect(ConversionClaim(features: [feature], in: 6) == nil)
                let cut = String(feature.prefix(Int(random.next(below: UInt64(feature.count)))))
                #expect(ConversionClaim(features: [cut], in: 5) != claim)
            }
        }
    }
}
