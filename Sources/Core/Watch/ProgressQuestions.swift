import Base

/// A client asks how far all watches of its stream are.
struct ProgressQuestion: Sendable, Identifiable {
    /// The stream.
    let id: UInt64
    /// The watcher that carries the answer.
    let watcher: WatchID
    /// The answer must be at least this revision.
    let revision: UInt64
}

/// The unanswered progress requests, at most one for each stream.
struct ProgressQuestions: Sendable {
    private var ready = Line<ProgressQuestion>()
    /// Their streams have an unsynced watcher. A slow client may keep one for long, so turns do not look at these.
    private var parked: [UInt64: ProgressQuestion] = [:]

    var readyCount: Int { ready.count }

    /// Replaces the stream's earlier question.
    mutating func add(_ question: ProgressQuestion) {
        parked[question.id] = nil
        _ = ready.remove(question.id)
        ready.append(question)
    }

    mutating func popReady() -> ProgressQuestion? { ready.popFirst() }

    mutating func park(_ question: ProgressQuestion) { parked[question.id] = question }

    /// The stream's last unsynced watcher has caught up or left.
    mutating func wake(_ stream: UInt64) {
        if let question = parked.removeValue(forKey: stream) { ready.append(question) }
    }
}
