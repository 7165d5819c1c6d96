import Base
import Keyspace
import Watch

extension Store {
    /// Finds the last change of `keys` after a revision, 0 if there is none. The search covers every write that was acknowledged before
    /// the call, and ends at the `revision` that the handler gets.
    public func progress(
        _ call: Call, of keys: KeyRange, after known: UInt64, then: @escaping (_ revision: UInt64, _ lastChange: UInt64) -> Void
    ) {
        // The count takes O(log n), and checks the caller's rights and rate as any read does.
        read(call, .single(.range(RangeQuery(keys, .count))), .linearizable) { [self] outcome, _ in
            guard known < outcome.revision else { return then(outcome.revision, 0) }
            guard !isStopping else { return call.fail(.stopping) }
            do throws(Failure) {
                let id = try watches.add(ProgressSearch(call, through: outcome.revision, then: then), to: keys, for: call)
                var options = WatchOptions(by: gate.user(of: call), client: call.flow)
                // A progress request belongs to a stream, and etcd's streams count up from 1.
                options.stream = .max - id.rawValue
                var request = WatchRequest(keys)
                request.form.wantsValues = false
                watches.tell(.begin(id, request, from: known + 1, options))
                watches.tell(.progress(of: id, through: outcome.revision))
                call.whenEnded { [watches] in watches.remove(id) }
            } catch {
                call.fail(error)
            }
        }
    }
}

/// Listens to a watch until it has reached a revision.
private final class ProgressSearch: WatchListener {
    private let call: Call
    private let goal: UInt64
    private let then: (UInt64, UInt64) -> Void
    private var lastChange: UInt64 = 0

    init(_ call: Call, through goal: UInt64, then: @escaping (UInt64, UInt64) -> Void) {
        self.call = call
        self.goal = goal
        self.then = then
    }

    func hear(_ shared: SharedNews) {
        switch shared.news.ending {
        case .compacted(let earliest):
            end(Failure(.outOfRange, "the changes through revision \(earliest) are compacted: read the keys again"))
        case .forbidden(let refusal): end(refusal.failure)
        case .leaderless: end(.noLeader)
        case nil:
            lastChange = shared.news.changes.last?.revision ?? lastChange
            if shared.news.revision >= goal, !call.isClosed { then(shared.news.revision, lastChange) }
        }
    }

    func end(_ failure: Failure) { call.fail(failure) }
}
