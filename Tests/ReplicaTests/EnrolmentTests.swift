import Base
import Testing

@testable import Node

struct EnrolmentTests {
    @Test("a newcomer asks the leader as soon as a member names it, and pauses when that hint was wrong")
    func followingHints() {
        let cluster = VirtualCluster(3, newcomers: 1)
        let newcomer = cluster[4]
        newcomer.replica?.node.enrolment = Enrolment(join: "h:1", isLearner: false)
        func asked(afterHint hint: String? = nil, at now: Instant) -> [String] {
            if let hint { newcomer.input.heard.append(.enrolled(.success(.notLeader(hint)))) }
            var addresses: [String] = []
            newcomer.step(now: now, obey: { if case .enrol(let address, _) = $0 { addresses.append(address) } })
            return addresses
        }
        #expect(asked(at: cluster.now) == ["h:1"])
        #expect(asked(afterHint: "h:2", at: cluster.now) == ["h:2"])
        #expect(asked(afterHint: "h:1", at: cluster.now) == [])
        #expect(asked(at: cluster.now + newcomer.nodeLimits.enrolmentPause) == ["h:1"])
    }
}
