import Base
import Keyspace
import Replica
import Watch

/// Judges what one watch tells its client. As `Client.changes` does, the client goes on with another member when it loses one: from the
/// revision after the last that it was told whole.
struct Watcher {
    var request: WatchRequest
    /// The first revision that it has not been told whole; 0: it wants to hear from now on.
    private(set) var next: UInt64 = 0
    /// Where the chronicle has the next change that it may hear of.
    private var place = 0
    /// The keys of a revision that it has heard of, in whatever order.
    private var told: (revision: UInt64, keys: [Bytes]) = (0, [])

    init(_ request: WatchRequest) { self.request = request }

    /// A stream that tells all from `revision` on. Stores begin at revision 1. Only one that was written to before its members kept a past has
    /// a change there, and nobody is told of it.
    mutating func begin(at revision: UInt64, _ chronicle: Chronicle) {
        (next, place, told) = (revision == 0 ? 0 : max(revision, 2), chronicle.place(of: revision), (0, []))
    }

    /// Each change of its keys once, in order, each revision whole, and nothing that it is said to know already. Gives back what is wrong
    /// with the news; nil: nothing.
    mutating func hear(_ news: WatchNews, _ chronicle: Chronicle) -> String? {
        for change in news.changes {
            var what: String { "\(change.key) at revision \(change.revision)" }
            guard let first = unheard(in: chronicle) else { return "tells of \(what), which is known or never was" }
            guard change.revision == first.revision, change.revision <= news.revision + (request.form.isWhole ? 0 : 1),
                !(told.revision == change.revision && told.keys.contains(change.key)),
                let expected = chronicle.change(of: change.key, inRevisionAt: place)
            else { return "tells of \(what), and the next change is \(first.key) at revision \(first.revision)" }
            guard change.now?.digest ?? 0 == expected.now, !request.form.wantsBefore || change.before?.digest ?? 0 == expected.before else {
                return "tells of \(what) as it was not"
            }
            if told.revision != change.revision { told = (change.revision, []) }
            told.keys.append(change.key)
        }
        if let missed = unheard(in: chronicle), missed.revision <= news.revision {
            return "says that all is told through revision \(news.revision), and not \(missed.key) at revision \(missed.revision)"
        }
        guard news.revision + 1 >= next else { return "goes back from revision \(next - 1) to \(news.revision)" }
        next = news.revision + 1
        return nil
    }

    /// The next change that it has not heard of; nil when there is none.
    mutating func unheard(in chronicle: Chronicle) -> Chronicle.Change? {
        while let change = chronicle.next(of: request.keys, &place) {
            let isTold = change.revision < next || change.revision == told.revision && told.keys.contains(change.key)
            if !isTold, request.form.only == nil || (request.form.only == .delete) == (change.now == 0) { return change }
            place += 1
        }
        return nil
    }
}
