import Base
import Consensus
import Node
import Start

/// Makes the logs that an etcd cluster may leave when it is killed: lagging, divergent, or in the middle of a membership change.
struct EtcdModel {
    /// An entry, with the membership that follows from it.
    struct Record: Equatable {
        var term: Term = 1
        var voters: [Int]
        var learners: [Int] = []
        var unstarted: [Int] = []
    }

    struct Member {
        var log: [Record]
        var term: Term = 1
        var committed = 1

        var last: Record { log[log.count - 1] }
        var end: LogPosition { LogPosition(index: Index(UInt64(log.count)), term: last.term) }
    }

    private(set) var members: [Member]
    /// The entries that clients may have seen.
    private(set) var acknowledged: [Record]
    private let founders: Int
    let isRestored: Bool
    private var leader: Int?
    private var random: SplitMix64

    init(seed: UInt64) {
        random = SplitMix64(seed: seed)
        (founders, isRestored) = (1 + Int(random.next(below: 5)), random.next(below: 4) == 0)
        acknowledged = [Record(voters: Array(0..<founders), unstarted: random.next(below: 4) == 0 ? Array(0..<founders) : [])]
        members = Array(repeating: Member(log: acknowledged), count: founders)
        for _ in 0..<draw(isRestored ? 12 : 80) {
            guard let leader, draw(6) > 0 else {
                elect(draw(members.count))
                continue
            }
            if draw(3) == 0 { propose(at: leader) } else { replicate(from: leader) }
        }
    }

    static func id(_ place: Int) -> MemberID { MemberID(UInt64(place + 1)) }

    func copy(of place: Int) -> EtcdCopy {
        let member = members[place]
        let isUsed = !isRestored || member.log.count > 1 || place >= founders
        let voters = members.indices.filter { voter in member.log[(member.committed - 1)...].contains { $0.voters.contains(voter) } }
        return EtcdCopy(
            member: Self.id(place), end: member.end, committed: Index(UInt64(member.committed)),
            stage: isUsed ? .used : member.term == 1 ? .restored : .restoredAndStarted, voters: voters.map(Self.id),
            unstarted: member.last.unstarted.map(Self.id), isChangePending: member.last.voters != applied(at: place).voters)
    }

    /// That member's files, if the members run at these addresses.
    func data(of place: Int, in cluster: ClusterID, at listings: [Founder]) -> EtcdData {
        let member = members[place]
        func all(in records: ArraySlice<Record>) -> [Int] {
            members.indices.filter { other in records.contains { $0.voters.contains(other) || $0.learners.contains(other) } }
        }
        let present = all(in: member.log[(member.committed - 1)...])
        let last = all(in: member.log.suffix(1))
        let listed = present.map { other in
            let listing = listings[other]
            var known = Configuration.Member(
                id: Self.id(other), name: listing.name, address: listing.address, isVoter: !member.last.learners.contains(other))
            known.peerURLs = listing.peerURLs
            known.clientURLs = member.last.unstarted.contains(other) ? [] : listing.peerURLs
            return known
        }
        return EtcdData(
            cluster: cluster, copy: copy(of: place), members: listed, leaving: present.filter { !last.contains($0) }.map(Self.id),
            removed: all(in: member.log[...]).filter { !present.contains($0) }.map(Self.id))
    }

    private mutating func draw(_ bound: Int) -> Int { Int(random.next(below: UInt64(bound))) }

    /// In etcd, a membership change takes effect when it is applied.
    private func applied(at place: Int) -> Record { members[place].log[members[place].committed - 1] }

    private mutating func elect(_ candidate: Int) {
        let (voters, term) = (applied(at: candidate).voters, members[candidate].term.next)
        guard voters.contains(candidate) else { return }
        var votes = 0
        for voter in voters where members[voter].term < term && (voter == candidate || draw(4) > 0) {
            members[voter].term = term
            if voter == leader { leader = nil }
            if members[voter].end <= members[candidate].end { votes += 1 }
        }
        guard 2 * votes > voters.count else { return }
        leader = candidate
        var record = members[candidate].last
        record.term = term
        members[candidate].log.append(record)
    }

    private mutating func propose(at leader: Int) {
        var record = members[leader].last
        switch record == applied(at: leader) ? draw(7) : 6 {
        case 0, 1:
            if draw(2) == 0 { record.voters.append(members.count) } else { record.learners.append(members.count) }
            record.unstarted.append(members.count)
            members.append(Member(log: [acknowledged[0]]))
        case 2 where !record.learners.isEmpty: record.voters.append(record.learners.removeFirst())
        case 3 where record.voters.count > 1: record.voters.remove(at: draw(record.voters.count))
        case 4 where !record.unstarted.isEmpty: record.unstarted.remove(at: draw(record.unstarted.count))
        default: members[leader].log += Array(repeating: record, count: draw(5))
        }
        members[leader].log.append(record)
    }

    private mutating func replicate(from place: Int) {
        let (source, membership) = (members[place], applied(at: place))
        for peer in membership.voters + membership.learners where members[peer].term <= source.term && draw(2) == 0 {
            members[peer] = Member(log: source.log, term: source.term, committed: max(source.committed, members[peer].committed))
        }
        guard 2 * membership.voters.count(where: { members[$0].end == source.end }) > membership.voters.count else { return }
        acknowledged = source.log
        // The commit index is not synced, so a kill may lose it.
        if draw(3) > 0 { members[place].committed = source.log.count }
        if !applied(at: place).voters.contains(place) { leader = nil }
    }
}
