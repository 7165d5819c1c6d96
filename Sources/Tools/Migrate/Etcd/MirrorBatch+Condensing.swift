import Base
import Client
import Keyspace
import Wire

// A watch names every deleted key, which for a million keys is too much for one request. This finds the ranges, or the lease, again.
extension MirrorBatch {
    /// Revisions that delete fewer keys are sent key by key.
    private static let bulkKeys = 1_000
    /// With more ranges and single keys than this, the revision may be the end of a lease.
    private static let fewSteps = 100

    static func isWorthCondensing(_ revision: ArraySlice<KeyChange>) -> Bool {
        let deleted = revision.lazy.filter { $0.now == nil }
        return deleted.count >= bulkKeys || deleted.reduce(0) { $0 + $1.key.count } >= 1 << 20
    }

    /// A batch with the same effect as `revision`, in the same order. `store` must be able to list its keys as of `after`.
    init(after: UInt64, condensing revision: ArraySlice<KeyChange>, against store: Client) async throws(ClientError) {
        self.init(after: after)
        let deleted = revision.filter { $0.now == nil }.map(\.key)
        guard let first = deleted.min(), let last = deleted.max() else {
            changes = Array(revision)
            return
        }
        let stored = try await store.entries(of: .span(from: first, before: last.appending([0])), withValues: false, at: after).entries
        // A key that this revision creates must not fall into a range either.
        let created = revision.filter { $0.now?.version == 1 }.map(\.key)
        add(revision, among: (stored.map(\.key) + created).sorted())
        guard changes.count + deletions.count > Self.fewSteps, deleted.count == revision.count,
            let lease = stored.first?.lease, lease != 0, stored.filter({ $0.lease == lease }).map(\.key) == deleted.sorted()
        else { return }
        for outside in [KeyRange.span(from: Bytes(), before: first), .span(from: last.appending([0]), before: nil)] {
            let others = try await store.entries(of: outside, withValues: false, at: after).entries
            if others.contains(where: { $0.lease == lease }) { return }
        }
        (changes, deletions, revoked) = ([], [], lease)
    }

    /// Turns each run of deleted keys that are adjacent in `keys` into a range.
    mutating func add(_ revision: ArraySlice<KeyChange>, among keys: [Bytes]) {
        var rest = revision
        while let first = rest.first {
            let neighbors = keys[keys.partitionPoint { $0 >= first.key }...]
            let count = zip(rest, neighbors).lazy.prefix { $0.now == nil && $0.key == $1 }.count { _ in true }
            if count > 1, let last = rest.prefix(count).last {
                deletions.append(Deletion(position: changes.count, start: first.key, end: last.key.appending([0])))
            } else {
                changes.append(first)
            }
            rest = rest.dropFirst(max(count, 1))
        }
    }
}

extension ArraySlice<KeyChange> {
    /// The changes at the start that belong to one revision.
    var firstRevision: Self { prefix { $0.revision == first?.revision } }
}
