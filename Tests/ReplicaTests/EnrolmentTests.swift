import Base
import Testing

@testable import Node

/// A newcomer that was told to join at "h:1".
struct EnrolmentTests {
    let cluster = VirtualCluster(3, newcomers: 1)

    init() { cluster[4].replica?.node.enrolment = Enrolment(join: "h:1", isLearner: false) }

    /// Whom it asks when it has heard this answer, so many pauses after its start.
    func asked(after answer: Result<Enrolment.Reply, CallFailure>? = nil, pauses: UInt64 = 0) -> [String] {
        if let answer { cluster[4].input.heard.append(.enrolled(answer)) }
        var addresses: [String] = []
        let now = cluster.now + Interval(nanoseconds: pauses * cluster[4].nodeLimits.enrolmentPause.nanoseconds)
        cluster[4].step(now: now, obey: { if case .enrol(let address, _) = $0 { addresses.append(address) } })
        return addresses
    }

    @Test("a newcomer asks the leader as soon as a member names it, and pauses when that hint was wrong")
    func followingHints() {
        #expect(asked() == ["h:1"])
        #expect(asked(after: .success(.notLeader("h:2"))) == ["h:2"])
        #expect(asked(after: .success(.notLeader("h:1"))) == [])
        #expect(asked(pauses: 1) == ["h:1"])
    }

    @Test("a newcomer asks the leader again when the member that named it has died")
    func rememberingTheLeader() {
        #expect(asked() == ["h:1"])
        #expect(asked(after: .success(.notLeader("h:2"))) == ["h:2"])
        let later = (1...2).flatMap { asked(after: .failure(CallFailure("no connection", isUndone: true)), pauses: $0) }
        #expect(later.sorted() == ["h:1", "h:2"])
    }
}
