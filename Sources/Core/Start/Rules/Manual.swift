import Base
import Consensus
import Node

/// The rules without `--bootstrap auto`. Installers own the directory, so only a code sets data aside. No token tells a drill from a
/// recovery, so only one of the cluster's own members holds another, and the archive holds nobody.
struct ManualRules: StartRules {
    func ruling(on evidence: Evidence) -> Ruling {
        if let ruling = rulingOnCopy(evidence) ?? rulingOnFollowCode(evidence, successor: successor(in: evidence)) { return ruling }
        if evidence.isConfirmed(by: evidence.fellows.filter(\.isLed)) { return .run }
        if evidence.awaitsFirstAnswers, !hasAskedEnough(evidence) { return .wait }
        // Installers wait for the running member to log this, and the old cluster has no quorum left.
        if evidence.replacement != nil { return .run }
        if let hold = evidence.record.hold, hold.cause == .superseded, !evidence.hasOutlived(forkMs: hold.forkMs) { return .hold(hold) }
        if !evidence.activity.isAwake, let hold = successor(in: evidence) { return .hold(hold) }
        return .run
    }

    /// It need not have written yet, because no rule would stop either cluster later.
    private func successor(in evidence: Evidence) -> Hold? { evidence.successor(where: \.hasTakenMember) }

    func obstacle(in evidence: Evidence) -> Obstacle? { nil }
    func wakes(_ evidence: Evidence) -> Bool { true }
    func mayArchive(_ evidence: Evidence) -> Bool { true }

    // MARK: The evidence that the rules need

    /// Lists go stale, so they serve only to find a member that the data records or may have lost.
    func places(for evidence: Evidence) -> [Roster.Place] {
        let asksAll = evidence.own.form != .intact || evidence.seeksMembers
        let listed = evidence.settings.founders.filter { founder in asksAll || evidence.own.recorded.contains { $0.name == founder.name } }
        return evidence.places(listing: listed, isListPreferred: false)
    }

    func asks(_ name: String, given evidence: Evidence) -> Bool {
        !evidence.own.isLed || evidence.own.node.refused.contains(name) || evidence.own.configuration[name: name] == nil
    }

    /// The caller may have moved. A running node finds moved peers by itself.
    func callsBack(fellow: Hello, given evidence: Evidence) -> Bool {
        evidence.own.form == .damaged && fellow.configuration?.configuration[evidence.own.id] != nil
    }

    /// Only the remedies read it.
    func archiveQuestion(given evidence: Evidence) -> ArchiveQuestion? {
        guard evidence.archive.endedAt == nil || !evidence.activity.isAwake else { return nil }
        return ArchiveQuestion(cluster: evidence.cluster, owner: nil, ancestors: [], forecast: nil)
    }

    /// A member that is plainly down is not waited for as long as a silent one.
    func hasAskedEnough(_ evidence: Evidence) -> Bool {
        let roster = evidence.roster
        let waited = evidence.now - evidence.outset.at
        if roster.haveAllAnswered || waited >= evidence.limits.firstAnswers { return true }
        let isAnyStarting = roster.contacts.contains { $0.failure?.cause == .starting }
        return waited >= evidence.limits.lateStarters && roster.haveAllCallsEnded && !isAnyStarting
    }
}
