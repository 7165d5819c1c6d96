import Base
import Keyspace

extension Archive {
    /// Reads every object, and checks that each continues the one before. Returns all that is wrong; throws if it cannot tell.
    public func verify(_ catalog: Catalog, progress: (Int) -> Void) throws(ArchiveError) -> [ArchiveError] {
        var problems: [(index: Index, error: ArchiveError)] = []
        func attempt(_ object: ArchiveObject, _ body: () throws(ArchiveError) -> Void) throws(ArchiveError) {
            do { try body() } catch {
                guard error.kind == .damaged else { throw error }
                problems.append((object.kind == .base ? object.end.index.next : object.end.index, error))
            }
        }
        for base in catalog.bases {
            try attempt(base) { () throws(ArchiveError) in
                var decoder = BackupDecoder(checking: ())
                try read(base: base, into: &decoder, progress: progress)
            }
        }
        var (unread, bases, previous) = (catalog.segments[...], catalog.bases[...], ArchivePoint?.none)
        func check(_ object: ArchiveObject, _ segment: Segment) throws(ArchiveError) -> Bool {
            let passed = bases.prefix { $0.end.index < object.end.index }
            bases.removeFirst(passed.count)
            for point in passed.map(\.end) + [previous].compactMap({ $0 }) where point.index >= object.after && !segment.continues(point) {
                throw .foreign(object, after: point)
            }
            previous = unread.removeFirst().end
            progress(object.bytes)
            return true
        }
        // A batch does not say which of its objects is missing, so the search goes on one at a time.
        var singly = 0
        while let next = unread.first {
            guard singly > 0 else {
                do { try read(segments: unread, take: check) } catch { singly = 64 }
                continue
            }
            singly -= 1
            try attempt(next) { () throws(ArchiveError) in try read(segments: [next], take: check) }
            if unread.first == next { unread.removeFirst() }
        }
        // Retention may have removed objects meanwhile.
        let oldest = try objects(.base, of: catalog.timeline).first?.end.index ?? 0
        return catalog.losses + problems.filter { $0.index > oldest }.map(\.error)
    }
}
