import Base

/// How long each preferred voter must keep up before this member hands leadership to it. The time doubles whenever that voter gets
/// leadership, so one that keeps crashing soon stops leading. Every member keeps its own record, across terms.
struct Probations: Sendable {
    private struct Record: Sendable {
        let member: MemberID
        let length: Interval
        let extendedAt: Instant
    }

    /// A voter that got leadership this long ago starts afresh.
    private static let memory = Interval.seconds(600)

    private var records: [Record] = []

    func length(of member: MemberID, at now: Instant, _ parameters: Parameters) -> Interval {
        records.first { $0.member == member && now - $0.extendedAt < Self.memory }?.length ?? parameters.priorityInterval
    }

    /// The voter was offered leadership, or has taken it. An offer and its acceptance count once.
    mutating func extend(of member: MemberID, at now: Instant, _ parameters: Parameters) {
        guard !records.contains(where: { $0.member == member && now - $0.extendedAt < parameters.priorityInterval }) else { return }
        let doubled = min(length(of: member, at: now, parameters) * 2, parameters.longestProbation)
        records.removeAll { $0.member == member || now - $0.extendedAt >= Self.memory }
        records.append(Record(member: member, length: doubled, extendedAt: now))
    }

    mutating func end(where isOver: (MemberID) -> Bool) { records.removeAll { isOver($0.member) } }
}
