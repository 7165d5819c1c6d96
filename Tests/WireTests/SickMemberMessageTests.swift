import Base
import Consensus
import Testing
import Wire

@Suite struct SickMemberMessageTests {
    private let codec = Wire.Codec()

    private func message(_ body: Message.Body) -> Message {
        Message(cluster: ClusterID(1), group: 0, from: MemberID(2), to: MemberID(3), term: Term(4), body: body)
    }

    @Test(arguments: [nil, [], [SilentLease(id: .max, silence: .seconds(70)), SilentLease(id: 1, silence: .zero)]])
    func aLeaderTellsOfStallsAndSilentLeases(leases: [SilentLease]?) throws {
        var request = AppendEntries(prevLogIndex: 1, prevLogTerm: 1, entries: [], leaderCommit: 1, round: 1)
        (request.isStalled, request.silentLeases) = (leases != nil, leases)
        let sent = message(.appendEntries(request))
        #expect(try decoding(codec.encode(sent), codec.decodeAppendEntries) == sent)
    }

    @Test(arguments: [nil, Speed(), Speed(sync: .milliseconds(400), delay: .milliseconds(3), hasYielded: true)])
    func aFollowerTellsItsSpeedWithoutAPromise(speed: Speed?) throws {
        let sent = message(.appendEntriesReply(AppendEntriesReply(result: .provisional(next: 8), lastLogIndex: 7, round: 1, speed: speed)))
        #expect(try decoding(codec.encode(sent), codec.decodeAppendEntriesReply) == sent)
    }
}
