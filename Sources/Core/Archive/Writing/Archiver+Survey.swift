@_spi(Sabotage) import Base
import Consensus
import Keyspace
import Replica

/// A leader's comparison of a timeline with its own log.
struct Comparison: Sendable {
    let term: Term
    let survey: Survey
    /// The objects whose last entries are still to be compared, from the last.
    var tips: [ArchiveObject]
}

// How a leader comes to write a timeline: it lists it, confirms its leadership, compares, and claims.
extension Archiver {
    mutating func beginSurvey(_ replica: borrowing Replica, leading: Term?, at moment: Moment) {
        let isWriter = leading != nil && claim?.term == leading
        let known = Bearings(
            cluster: cluster, owner: label.owner, succession: replica.succession, timeline: timeline, end: end, isWriter: isWriter)
        begin(.survey(leading), leading == nil ? .follow(known) : .survey(known), at: moment)
    }

    mutating func note(_ survey: Survey, leading: Term?, at moment: Moment) {
        let catalog = survey.catalog
        if let loss = survey.loss {
            events.append(.lost(loss))
            (end, duty) = (nil, nil)
        }
        guard let term = leading else {
            timeline = catalog.timeline
            return follow(to: catalog.end, at: moment)
        }
        var comparison = Comparison(term: term, survey: survey, tips: catalog.tips.suffix(limits.comparedTips))
        if duty == term, (catalog.timeline, catalog.end) == (timeline, end) {
            // It ends where this member left it.
            comparison.tips.removeAll { $0.end == catalog.end }
            if comparison.tips.isEmpty { return take(comparison, isFork: false, at: moment) }
        } else {
            duty = nil
        }
        step = .confirmation(comparison)
        orders.append(.ask(.log, .read(.single(.ping), .linearizable)))
    }

    mutating func follow(to found: ArchivePoint?, at moment: Moment) {
        (end, bases.problem, bases.pruneProblem) = (found, nil, nil)
        if ledTerm == nil { due = moment.now + limits.lookPause }
        succeed()
    }

    /// This member has applied all that was committed when the archive was listed.
    mutating func confirmed(_ begun: Comparison, _ replica: borrowing Replica, at moment: Moment) {
        var comparison = begun
        let (succession, first) = (replica.succession, replica.firstIndex)
        for tip in comparison.tips.map(\.end)
        where tip.index > replica.appliedIndex || tip.term > replica.term || tip.revision > replica.revision || succession.contradicts(tip)
        {
            return take(comparison, isFork: true, at: moment)
        }
        comparison.tips.removeAll { $0.end.index < first }
        compareNext(comparison, at: moment)
    }

    mutating func compareNext(_ comparison: Comparison, at moment: Moment) {
        guard let tip = comparison.tips.last else { return take(comparison, isFork: false, at: moment) }
        step = .comparison(comparison)
        orders.append(.ask(.log, .log(from: tip.end.index, maxBytes: 1)))
    }

    mutating func compare(_ begun: Comparison, with entry: Entry?, at moment: Moment) {
        var comparison = begun
        // Without an entry, it is not on this disk yet.
        guard let entry, let tip = comparison.tips.popLast() else { return due = moment.now + limits.firstBackoff }
        if entry.index == tip.end.index, !tip.end.isEntry(entry) { return take(comparison, isFork: true, at: moment) }
        guard tip.kind == .segment, tip.end.isEntry(entry) else { return compareNext(comparison, at: moment) }
        // A cluster that was rolled back repeats its terms and its log's times, so another write can get the same name.
        begin(.comparison(comparison), .compare(tip, entry), at: moment)
    }

    mutating func take(_ comparison: Comparison, isFork: Bool, at moment: Moment) {
        let catalog = isFork ? Catalog(comparison.survey.unused, bases: [], segments: []) : comparison.survey.catalog
        if isFork { events.append(.forked(catalog.timeline)) }
        if !needsBase, let loss = catalog.losses.first { events.append(.lost(loss)) }
        if duty != comparison.term || isFork {
            isClaimed = false
            storedStep = 0
        }
        if (claim?.term, claim?.timeline) != (comparison.term, catalog.timeline) {
            claim = Claim(timeline: catalog.timeline, term: comparison.term, wallMs: moment.wallMs, silenceMs: limits.silenceMs)
            markDue = moment.now + limits.markPause
        }
        (duty, timeline, end, checkDue) = (comparison.term, catalog.timeline, catalog.end, moment.now + limits.lookPause)
        expected = ExpectedTail(after: catalog.bases.first?.end.index ?? 0, segments: catalog.segments)
        expected.shorten()
        needsBase = catalog.spans.isEmpty || catalog.spans.last?.hole != nil
        bases.newest = catalog.bases.last?.end
        bases.replayCost = catalog.chain.reduce(0) { $0 + limits.cost(of: $1) }
    }
}
