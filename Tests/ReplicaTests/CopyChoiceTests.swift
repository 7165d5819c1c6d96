import Base
import Consensus
import Start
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

    @Test("A removed voter and a promoted learner that do not wait for each other do not both convert")
    func strangers() {
        func copy(_ member: MemberID, _ index: Index, _ term: Term, committed: Index, with fifth: MemberID) -> EtcdCopy {
            let end = LogPosition(index: index, term: term)
            return EtcdCopy(member: member, end: end, committed: committed, stage: .used, voters: [1, 2, 3, 4, fifth])
        }
        let copies = [
            copy(1, 26, 9, committed: 24, with: 5), copy(2, 32, 9, committed: 26, with: 7), copy(3, 26, 9, committed: 24, with: 5),
            copy(4, 23, 9, committed: 21, with: 5), copy(5, 32, 11, committed: 24, with: 5), copy(7, 32, 9, committed: 26, with: 7),
        ]
        let answers = copies.map { (member: $0.member, claim: ConversionClaim.State.holds($0)) }
        let converting = copies.filter { CopyChoice(own: $0).decide(answers) != .waitForConversion }
        #expect(converting.map(\.member) == [7])
    }

    @Test("A member that was left out of a restore does not undo it")
    func leftOutOfRestore() {
        let decision = CopyChoice(own: copy(1, end: 90)).decide([
            (2, .holds(copy(2, end: 3, .restored))), (3, .holds(copy(3, end: 3, .restored))),
        ])
        #expect(decision == .refuseUnrestored)
    }
}
