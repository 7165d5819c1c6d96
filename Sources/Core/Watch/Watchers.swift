import Admission
@_spi(Sabotage) import Base
import HeapModule
import Keyspace

/// Tells watchers of changes, out of this member's keyspace. Those who are up to date share one cursor: each change is looked at once,
/// and told to all watchers of the same keys together. Laggards, who came late or read slowly, have a cursor each and read from the
/// history at their pace; nothing is kept for them.
struct Watchers: Sendable {
    /// Watchers of the same keys who are up to date.
    private struct Audience: Sendable {
        let request: WatchRequest
        var watchers: [WatchID] = []
        /// Found in this turn.
        var changes: [KeyChange] = []
        /// When it last heard something.
        var toldAt: Instant
    }

    /// When this member has applied `revision`, the early watcher can go on.
    private struct Wake: Sendable, Comparable {
        let revision: UInt64
        let id: WatchID
        init(_ watcher: WatchLaggard) { (revision, id) = (watcher.cursor.revision, watcher.id) }
        static func < (a: Wake, b: Wake) -> Bool { (a.revision, a.id) < (b.revision, b.id) }
    }

    private struct Question: Sendable, Identifiable {
        /// The first of the watchers.
        let id: WatchID
        let watchers: [WatchID]
    }

    private let limits: WatchLimits
    /// Up to where all audiences know the changes.
    private var cursor = ChangeCursor(after: 0)
    private var audiences = Slots<Audience>()
    private var byRequest: [WatchRequest: UInt64] = [:]
    /// The forms in which single keys are watched: a change is looked up by each of them.
    private var forms = Tally<WatchRequest.Form>()
    /// The audiences of prefixes and other ranges that want both kinds of change, only sets, and only deletes.
    private var spans: [SpanTree?] = [nil, nil, nil]
    /// The audience of each watcher who is up to date, and its seat there.
    private var places: [WatchID: (audience: UInt64, seat: Int, client: Flow)] = [:]
    /// In the order of their turns.
    private var laggards = WatchQueue<WatchLaggard>()
    private var large: LargeRevisions
    private var outbox = WatchOutbox()
    /// Watchers that wait for a future revision. `wakes` also names some that have left.
    private var early = Line<WatchLaggard>()
    private var wakes = Heap<Wake>()
    /// Those who cannot take more.
    private var busy: [WatchID: WatchLaggard] = [:]
    /// The same in the middle of a large revision, and when to check next whether they may keep it.
    private var busyReaders = Line<WatchLaggard>()
    private var nextReaderCheck = Instant.zero
    /// Watchers that are due a report of their own progress.
    private var reports: [WatchID] = []
    /// Whose common progress is asked for.
    private var questions = Line<Question>()
    private var nextProgress = Instant.zero
    private var wasLeaderless = false
    /// The audiences have more to hear at once.
    private var isBehind = false

    /// One change for all watchers of an audience. With more they hear it one after the other.
    private static let mostFannedBytes = 64 << 20
    /// A member whose disk hangs keeps its watchers for so long: their clients would come back at once.
    private static let dismissalDelay = Interval.milliseconds(250)

    init(_ limits: WatchLimits = WatchLimits()) { (self.limits, large) = (limits, LargeRevisions(limits)) }

    var count: Int { places.count + laggards.count + busyReaders.count + early.count + busy.count }
    /// Somebody could be told more at once.
    var hasMore: Bool { isBehind && !places.isEmpty || !laggards.isEmpty || !reports.isEmpty || !outbox.isEmpty || large.isReleasing }
    /// When watchers who have heard nothing for long are told how far they are.
    var deadline: Instant { places.isEmpty && early.isEmpty ? .never : nextProgress }

    func progress(of id: WatchID) -> UInt64? { outbox.isEmpty && places[id] != nil ? cursor.revision : nil }
}

// Who watches.
extension Watchers {
    mutating func take(_ input: WatchInput) {
        switch input {
        case .begin(let id, let request, let from, _, let client):
            // No change is of revision 1, at which a store begins: from there on is from the beginning.
            let first = max(from, 2) + (limits.sabotage == .watchMissesFirst ? 1 : 0)
            let client = limits.sabotage == .watchersNotByClient ? .member : client
            laggards.append(WatchLaggard(id: id, client: client, request: request, cursor: ChangeCursor(after: first - 1), isNew: true))
        case .busy(let id):
            guard let laggard = remove(id) else { return }
            if laggard.reader == nil { busy[id] = laggard } else { busyReaders.append(laggard) }
        case .ready(let id):
            guard var laggard = busy.removeValue(forKey: id) ?? busyReaders.remove(id) else { return }
            if limits.sabotage == .busyWatcherSkips, !places.isEmpty { laggard.cursor = cursor }
            laggards.append(laggard)
        case .end(let id):
            _ = remove(id)
            outbox.forget(id)
        case .report(let ids): reports += ids
        case .progress(let ids):
            // It replaces earlier questions of the same client, which may not know of a watcher that has begun since.
            if !questions.isEmpty { for id in ids { _ = questions.remove(id) } }
            if let first = ids.first { questions.append(Question(id: first, watchers: ids)) }
        }
    }

    private mutating func remove(_ id: WatchID) -> WatchLaggard? {
        if let place = places.removeValue(forKey: id) {
            let known = limits.sabotage == .watchToldTwice ? ChangeCursor(after: max(cursor.revision, 1) - 1) : cursor
            return leave(place.audience, seat: place.seat).map { WatchLaggard(id: id, client: place.client, request: $0, cursor: known) }
        }
        return busy.removeValue(forKey: id) ?? laggards.remove(id) ?? busyReaders.remove(id) ?? early.remove(id)
    }

    private mutating func join(_ laggard: WatchLaggard, now: Instant) {
        let (id, request) = (laggard.id, laggard.request)
        let place: UInt64
        if let known = byRequest[request] {
            place = known
        } else {
            place = audiences.add(Audience(request: request, toldAt: now))
            byRequest[request] = place
            list(request, place)
        }
        places[id] = (place, audiences[place]?.watchers.count ?? 0, laggard.client)
        _ = audiences.update(place) { $0.watchers.append(id) }
    }

    /// What the audience wants to hear of.
    private mutating func leave(_ place: UInt64, seat: Int) -> WatchRequest? {
        // The last one takes the seat, so a connection with 100,000 watches ends in linear time.
        if let last = audiences[place]?.watchers.last { places[last].update { $0.seat = seat } }
        let request = audiences.update(place) { audience in
            audience.watchers.swapAt(seat, audience.watchers.count - 1)
            audience.watchers.removeLast()
            return audience.request
        }
        if let request, audiences[place]?.watchers.isEmpty == true {
            _ = audiences.take(place)
            byRequest[request] = nil
            unlist(request, place)
        }
        return request
    }

    private mutating func list(_ request: WatchRequest, _ place: UInt64) {
        guard case .span(let start, let end) = request.keys else { return forms.add(request.form) }
        if spans[request.spanGroup] == nil { spans[request.spanGroup] = SpanTree() }
        spans[request.spanGroup]?.insert(SpanTree.Span(start: start, end: end, number: place))
    }

    private mutating func unlist(_ request: WatchRequest, _ place: UInt64) {
        guard case .span(let start, let end) = request.keys else { return forms.remove(request.form) }
        spans[request.spanGroup]?.remove(SpanTree.Span(start: start, end: end, number: place))
    }
}

// What they hear.
extension Watchers {
    /// This member is known to lag for a while yet: watchers are sent away soon, without a second look.
    mutating func dismissSoon(now: Instant) {
        wasLeaderless = true
        nextProgress = min(nextProgress, now + Self.dismissalDelay)
    }

    /// Tells what has changed since the last call, as far as a turn has time for it.
    mutating func tell(_ keyspace: borrowing Keyspace, now: Instant, isFollowing: Bool, into news: inout [WatchNews]) {
        if isFollowing || count == 0 { wasLeaderless = false }
        releaseRevisions(keyspace, now)
        if outbox.isEmpty {
            var found: [WatchNews] = []
            find(keyspace, now, isFollowing, &found)
            if !found.isEmpty { outbox.add(found) }
        }
        if !outbox.isEmpty { outbox.send(most: limits.messagesPerTurn, into: &news) }
        while !questions.isEmpty, outbox.isEmpty, let question = questions.popFirst() { answer(question.watchers, keyspace, &news) }
    }

    private mutating func find(_ keyspace: borrowing Keyspace, _ now: Instant, _ isFollowing: Bool, _ news: inout [WatchNews]) {
        if deadline == .never { nextProgress = now + limits.progressInterval }
        if !places.isEmpty, cursor.revision < keyspace.revision { tellAudiences(keyspace, now, &news) }
        while let wake = wakes.min, wake.revision <= keyspace.revision {
            wakes.removeMin()
            if let one = early.remove(wake.id) { laggards.append(one) }
        }
        if !laggards.isEmpty { tellLaggards(keyspace, now, &news) }
        if now >= deadline { tellProgress(now, isFollowing, &news) }
        guard !reports.isEmpty else { return }
        news.append(WatchNews(watchers: reports.filter { places[$0] != nil }, revision: cursor.revision))
        reports = []
    }

    /// A watcher that has stopped reading must not keep a compacted revision in memory for ever.
    private mutating func releaseRevisions(_ keyspace: borrowing Keyspace, _ now: Instant) {
        large.forget(before: keyspace.earliestChange)
        guard !busyReaders.isEmpty, now >= nextReaderCheck else { return }
        nextReaderCheck = now + .milliseconds(100)
        for var laggard in busyReaders.all {
            guard let reader = laggard.reader.take(), keyspace.hasOutgrown(reader) else { continue }
            _ = busyReaders.remove(laggard.id)
            busy[laggard.id] = laggard
        }
    }

    private mutating func tellAudiences(_ keyspace: borrowing Keyspace, _ now: Instant, _ news: inout [WatchNews]) {
        guard cursor.revision + 1 >= keyspace.earliestChange else {
            // This member has taken a snapshot of another, or was far behind.
            return endAudiences(.compacted(earliest: keyspace.compactedRevision), &news)
        }
        var budget = WatchBudget(limits)
        var touched: [UInt64] = []
        var passed: [UInt64] = []
        var cursor = cursor
        var last: UInt64 = 0
        let (both, sets, deletes) = (spans[0], spans[1], spans[2])
        keyspace.forEachChange(after: &cursor) { key, position in
            last = position
            func tell(_ place: UInt64) {
                guard !budget.isOverdrawn else { return passed.append(place) }
                guard let form = audiences[place]?.request.form,
                    let change = keyspace.change(at: position, withBefore: form.wantsBefore), form.takes(change)
                else { return }
                guard change.size * (audiences[place]?.watchers.count ?? 0) < Self.mostFannedBytes else { return passed.append(place) }
                budget.spend(on: change)
                if audiences[place]?.changes.isEmpty == true {
                    touched.append(place)
                    budget.spendOnMessage()
                }
                _ = audiences.update(place) { $0.changes.append(change) }
            }
            if !forms.values.isEmpty {
                let only = KeyRange.key(Bytes(copying: key))
                for form in forms.values { if let place = byRequest[WatchRequest(only, form)] { tell(place) } }
            }
            let ofKind = sets == nil && deletes == nil ? nil : keyspace.kindOfChange(at: position) == .set ? sets : deletes
            let looks = (both?.find(key, tell) ?? 0) + (ofKind?.find(key, tell) ?? 0)
            budget.spend(looks: 1 + looks * (1 + key.count / 256))
            return budget.isLeft
        }
        // They read by themselves, from where this turn began.
        for place in passed {
            for id in audiences[place]?.watchers ?? [] { if let watcher = remove(id) { laggards.append(watcher) } }
        }
        self.cursor = cursor
        let next = cursor.revision + 1
        let frozen = keyspace.revisionOfChange(at: last) == next ? large.freeze(next, in: keyspace) : nil
        deliver(to: touched, skipsNext: frozen != nil, now, &news)
        if let frozen { skip(frozen, keyspace) }
        isBehind = self.cursor.revision < keyspace.revision
    }

    /// Moves the shared cursor past a large revision. The watchers that it concerns read it by themselves, and the others do not wait.
    private mutating func skip(_ frozen: FrozenRevision, _ keyspace: borrowing Keyspace) {
        cursor = ChangeCursor(after: frozen.revision - 1)
        for place in audiences.numbers(where: { frozen.mayChange($0.request.keys) }) {
            guard let audience = audiences[place] else { continue }
            let reader = RevisionReader(frozen, of: audience.request.keys, in: keyspace)
            for id in audience.watchers {
                guard var watcher = remove(id) else { continue }
                watcher.reader = reader
                laggards.append(watcher)
            }
        }
        cursor = ChangeCursor(after: frozen.revision)
    }

    /// Turns the changes that audiences have gathered into news. `skipsNext`: leaves out those of the revision after the cursor's.
    private mutating func deliver(to touched: [UInt64], skipsNext: Bool, _ now: Instant, _ news: inout [WatchNews]) {
        let (cursor, limits) = (cursor, limits)
        for place in touched {
            let parted = audiences.update(place) { audience in
                let isWhole = audience.request.form.isWhole && limits.sabotage != .revisionSplit
                let cut = skipsNext || isWhole ? audience.changes.firstIndex { $0.revision > cursor.revision } : nil
                if let cut { audience.changes.removeSubrange(cut...) }
                if !audience.changes.isEmpty {
                    news.append(WatchNews(watchers: audience.watchers, revision: cursor.revision, changes: audience.changes))
                }
                audience.changes = []
                audience.toldAt = now
                return cut == nil || skipsNext ? [] : audience.watchers
            }
            // The turn ends within a revision that they want whole: they read it by themselves.
            for id in parted ?? [] {
                guard var watcher = remove(id) else { continue }
                watcher.cursor = ChangeCursor(after: cursor.revision)
                laggards.append(watcher)
            }
        }
    }

    private mutating func tellLaggards(_ keyspace: borrowing Keyspace, _ now: Instant, _ news: inout [WatchNews]) {
        if places.isEmpty { (cursor, isBehind) = (keyspace.present, false) }
        var budget = WatchBudget(limits)
        var left = laggards.count
        while left > 0, budget.isLeft, let laggard = laggards.popFirst() {
            left -= 1
            advance(laggard, keyspace, now, &budget, &news)
        }
    }

    /// Tells a laggard as much as the budget allows, and puts it where it belongs then.
    private mutating func advance(
        _ laggard: consuming WatchLaggard, _ keyspace: borrowing Keyspace, _ now: Instant, _ budget: inout WatchBudget,
        _ news: inout [WatchNews]
    ) {
        var laggard = laggard
        budget.spend(looks: 10)
        let id = laggard.id
        guard laggard.cursor.revision <= keyspace.revision || limits.sabotage == .futureWatchGoesBack else {
            if laggard.isNew { news.append(WatchNews(watchers: [id], revision: laggard.cursor.revision)) }
            laggard.isNew = false
            early.append(laggard)
            wakes.insert(Wake(laggard))
            if wakes.count > 2 * early.count + 16 { wakes = Heap(early.all.map(Wake.init)) }
            return
        }
        if limits.sabotage == .watchSkipsCompacted, laggard.cursor.revision < keyspace.compactedRevision {
            laggard.cursor = ChangeCursor(after: keyspace.compactedRevision)
        }
        if let reader = laggard.reader, keyspace.hasOutgrown(reader) { laggard.reader = nil }
        guard laggard.reader != nil || laggard.cursor.revision + 1 >= keyspace.earliestChange else {
            let ending = WatchNews.Ending.compacted(earliest: keyspace.compactedRevision)
            news.append(WatchNews(watchers: [id], revision: laggard.cursor.revision, ending: ending))
            return
        }
        let found = laggard.read(keyspace, &large, &budget)
        if laggard.isNew || !found.changes.isEmpty || found.large != nil { news.append(found) }
        laggard.isNew = false
        // The audiences may be behind themselves.
        if laggard.cursor.revision == keyspace.revision, !isBehind {
            join(laggard, now: now)
        } else {
            laggards.append(laggard)
        }
    }

    private mutating func tellProgress(_ now: Instant, _ isFollowing: Bool, _ news: inout [WatchNews]) {
        nextProgress = now + limits.progressInterval
        defer { wasLeaderless = !isFollowing }
        if !isFollowing, wasLeaderless {
            endAudiences(.leaderless, &news)
            for one in early.all { news.append(WatchNews(watchers: [one.id], revision: one.cursor.revision, ending: .leaderless)) }
            (early, wakes) = (Line(), Heap())
            return
        }
        for one in early.all { news.append(WatchNews(watchers: [one.id], revision: one.cursor.revision)) }
        if limits.sabotage == .progressOvertakes {
            for id in busy.keys.sorted() { news.append(WatchNews(watchers: [id], revision: cursor.revision)) }
        }
        for place in audiences.numbers(where: { now - $0.toldAt >= limits.progressInterval }) {
            _ = audiences.update(place) { audience in
                news.append(WatchNews(watchers: audience.watchers, revision: cursor.revision))
                audience.toldAt = now
            }
        }
    }

    private func answer(_ ids: [WatchID], _ keyspace: borrowing Keyspace, _ news: inout [WatchNews]) {
        // A turn that only empties the outbox wakes nobody, so an early watcher may have changes by now.
        let isWakeDue = wakes.min?.revision ?? .max < keyspace.revision
        let areUpToDate = ids.allSatisfy { id in places[id] != nil || early.contains(id) && !isWakeDue }
        guard let first = ids.first, areUpToDate else { return }
        news.append(WatchNews(watchers: [first], revision: places.isEmpty ? keyspace.revision : cursor.revision, isCommon: true))
    }

    private mutating func endAudiences(_ ending: WatchNews.Ending, _ news: inout [WatchNews]) {
        for audience in audiences.takeAll() {
            news.append(WatchNews(watchers: audience.watchers, revision: cursor.revision, ending: ending))
        }
        (byRequest, forms, spans, places) = ([:], Tally(), [nil, nil, nil], [:])
        isBehind = false
    }
}

extension WatchRequest {
    fileprivate var spanGroup: Int { form.only.map { $0 == .set ? 1 : 2 } ?? 0 }
}
