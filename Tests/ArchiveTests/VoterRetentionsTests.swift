import Archive
import Base
import Consensus
import Testing

@Suite("The longest retention among the voters")
struct VoterRetentionsTests {
    /// n1 has a retention of 5 ms, and n4 is a learner. `connected`: what each peer announces as its own, and as the longest it has heard.
    private func period(
        _ retentions: inout VoterRetentions, _ connected: [UInt64: (own: UInt64, heard: UInt64)], third: Configuration.Standing? = .voter
    ) -> UInt64? {
        let standings: [Configuration.Standing?] = [.voter, .voter, third, .learner]
        let members = zip(UInt64(1)..., standings).compactMap { number, standing in
            standing.map { Configuration.Member(id: MemberID(number), name: "n\(number)", address: "h:\(number)", standing: $0) }
        }
        let peers = members.compactMap { member in
            connected[member.id.rawValue].map { announced in
                var settings = ArchiveSettings()
                settings.retentionMs = announced.own
                settings.longestRetentionMs = announced.heard
                return (member: member, settings: settings)
            }
        }
        retentions.note(peers, in: Configuration(members: members, removed: [3]), own: 1, retention: .milliseconds(5))
        return retentions.period?.milliseconds
    }

    @Test("It follows the connected voters up and down, and ignores learners and members without an archive")
    func connected() {
        var retentions = VoterRetentions()
        #expect(period(&retentions, [2: (1, 0), 3: (90, 0), 4: (500, 500)]) == 90)
        #expect(period(&retentions, [2: (1, 90), 3: (0, 0), 4: (500, 500)]) == 5)
        #expect(period(&retentions, [2: (1, 0), 3: (90, 0)], third: .joining) == 90)
    }

    @Test("An absent voter counts after a restart, until it is demoted or removed", arguments: [90, 1] as [UInt64])
    func absent(retention: UInt64) {
        var before = VoterRetentions()
        _ = period(&before, [2: (1, 0), 3: (retention, 0)])
        var retentions = VoterRetentions(lines: before.lines)
        #expect(period(&retentions, [2: (1, 0)]) == max(5, retention))
        #expect(period(&retentions, [2: (1, 0)], third: .learner) == 5)
        #expect(period(&retentions, [2: (1, 0)], third: nil) == 5)
        #expect(retentions.lines.count == 1)
    }

    @Test("A peer supplies an announcement that this member has missed, which is not passed on")
    func missed() {
        var retentions = VoterRetentions()
        #expect(period(&retentions, [2: (1, 0)]) == nil)
        #expect(period(&retentions, [2: (1, 90)]) == 90)
        #expect(retentions.longestHeardMs == 0)
        _ = period(&retentions, [2: (1, 0), 3: (1, 0)])
        #expect(period(&retentions, [2: (1, 90)]) == 90)
        #expect(retentions.longestHeardMs == 5)
    }

    @Test("A damaged line does not shorten the retention")
    func damage() {
        var before = VoterRetentions()
        _ = period(&before, [3: (0x90, 0)])
        let line = Array(before.lines[0])
        for place in line.indices where line[place] != "1" {
            var damaged = line
            damaged[place] = "1"
            var retentions = VoterRetentions(lines: [String(damaged)])
            #expect(period(&retentions, [2: (1, 0)]) == nil)
        }
    }
}
