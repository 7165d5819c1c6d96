public import Base
public import Consensus

/// Decides for how long a leader keeps the archive: for the longest retention among the voters.
///
/// An absent voter counts with the value that it last announced. This member may have missed that announcement, so it then also asks what
/// its peers have heard. Each member passes on only what it has heard itself, so an old value cannot circulate.
public struct VoterRetentions: Sendable {
    private struct Record: Sendable {
        let member: MemberID
        /// 0 for a member without an archive.
        let retentionMs: UInt64
    }

    private var records: [Record] = []
    /// See `ArchiveSettings.longestRetentionMs`.
    public private(set) var longestHeardMs: UInt64 = 0
    /// Nil while no connected member has heard from every voter. Nothing may be removed then.
    public private(set) var period: Interval?

    /// Takes the `lines` of an earlier run. A damaged line is ignored.
    public init(lines: [String] = []) {
        for line in lines {
            let numbers = line.split(separator: " ").compactMap { UInt64($0, radix: 16) }
            guard numbers.count == 3 else { continue }
            let record = Record(member: MemberID(numbers[0]), retentionMs: numbers[1])
            if Self.line(of: record) == line { records.append(record) }
        }
    }

    /// What the host must store, so that a restart forgets no absent voter (docs/internals/disk-format.md).
    public var lines: [String] { records.map(Self.line) }

    private static func line(of record: Record) -> String {
        let text = "\(String(record.member.rawValue, radix: 16)) \(String(record.retentionMs, radix: 16))"
        var sum = CRC32C()
        sum.add(Bytes(utf8: text))
        return "\(text) \(String(sum.value, radix: 16))"
    }

    /// `peers` are the connected members.
    public mutating func note(
        _ peers: [(member: Configuration.Member, settings: ArchiveSettings)], in configuration: Configuration, own: MemberID,
        retention: Interval
    ) {
        for (member, settings) in peers {
            let record = Record(member: member.id, retentionMs: settings.retentionMs)
            if let place = records.firstIndex(where: { $0.member == member.id }) { records[place] = record } else { records.append(record) }
        }
        // A member that replays its log may have an old configuration, so only a removal ends a record.
        records.removeAll { configuration.removed.contains($0.member) }

        // A joining member counts already: it may be replacing a voter.
        let others = configuration.members.filter { $0.standing != .learner && $0.id != own }.map(\.id)
        let heard = records.filter { others.contains($0.member) }.map(\.retentionMs)
        let longestMs = heard.reduce(retention.milliseconds, max)
        let isComplete = heard.count >= others.count
        longestHeardMs = isComplete ? longestMs : 0

        let areAllConnected = others.allSatisfy { id in peers.contains { $0.member.id == id } }
        let reportedMs = areAllConnected ? 0 : peers.filter(\.member.isVoter).map(\.settings.longestRetentionMs).reduce(0, max)
        period = isComplete || reportedMs > 0 ? .milliseconds(max(longestMs, reportedMs)) : nil
    }
}
