@_spi(Sabotage) import Base
import Keyspace

// News without changes: progress, and dismissal.
extension Watchers {
    /// The clients of a member whose disk hangs would come back at once, so it keeps their watches this long.
    private static let dismissalDelay = Interval.milliseconds(250)

    func progress(ofPlaced id: WatchID) -> UInt64 {
        switch table[id].place {
        case .synced: synced.progress(of: table[id])
        case .pass(let number): passes.progress(of: table[id], in: number)
        case .queued, .held, .ended: table[id].revision
        }
    }

    /// As in etcd, a watcher that has had changes since its last report gets none.
    mutating func reportProgress(now: Instant, into news: inout [WatchNews]) {
        for (id, interval) in reports.takeDue(most: max(1, limits.messagesPerTurn / 4), now: now) {
            switch table[id].place {
            case .synced where now < synced.lastChanges(of: table[id]) + interval: break
            case .synced, .pass: news.report(progress(ofPlaced: id), to: id, isPeriodic: true)
            case .held where limits.sabotage == .progressOvertakes: news.report(synced.cursor.revision, to: id, isPeriodic: true)
            case .queued, .held, .ended: break
            }
        }
    }

    /// Replaces the stream's earlier question, which may not know of a watch that has begun since.
    mutating func ask(forProgressOf id: WatchID, through revision: UInt64) {
        guard table.contains(id) else { return }
        table.questions.add(ProgressQuestion(id: table[id].stream, watcher: id, revision: revision))
    }

    /// A question waits until its revision is reached and all watchers of its stream are synced. The outbox must be empty.
    mutating func answerQuestions(into news: inout [WatchNews]) {
        let reached = synced.cursor.revision
        for _ in 0..<table.questions.readyCount {
            guard let question = table.questions.popReady(), table.contains(question.watcher) else { continue }
            if table.hasUnsynced(in: question.id) {
                table.questions.park(question)
            } else if question.revision > reached {
                table.questions.add(question)
            } else {
                news.append(WatchNews(watchers: [question.watcher], revision: reached, isCommon: true))
            }
        }
    }

    /// Watches end when their member has not followed a leader for a while: it may be cut off. A member whose disk lags also ends those
    /// that outlive a leader, because a waiter for a lock would hold up the waiters behind it.
    mutating func note(isFollowing: Bool, lagsByDisk: Bool, now: Instant) {
        dismissesAll = lagsByDisk
        guard !isFollowing, table.count > 0 else { return dismissal.cancel() }
        let patience = Interval(nanoseconds: limits.progressInterval.nanoseconds / 2 * 3)
        dismissal.schedule(by: now + (lagsByDisk ? Self.dismissalDelay : patience))
    }

    mutating func dismiss(now: Instant, into news: inout [WatchNews]) {
        for id in dismissal.nextSlice(of: table, now: now) where table[id].place == .synced {
            guard dismissesAll || !table[id].outlivesLeader else { continue }
            finish(id)
            news.report(table[id].revision, to: id, ending: .leaderless)
        }
    }
}

extension [WatchNews] {
    /// Appends news without changes. Consecutive watchers share it if it is the same.
    mutating func report(_ revision: UInt64, to id: WatchID, ending: WatchNews.Ending? = nil, isPeriodic: Bool = false) {
        let news = WatchNews(watchers: [], revision: revision, ending: ending, isPeriodic: isPeriodic)
        if last?.told(to: []) != news { append(news) }
        self[count - 1].watchers.append(id)
    }
}
