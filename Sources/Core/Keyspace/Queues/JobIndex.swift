@_spi(Sabotage) import Base

/// The free jobs and the names of all queues. It is derived from the keys, whoever writes them, and is in no snapshot.
struct JobIndex: Sendable {
    struct FreeJob {
        let name: Bytes
        let attempts: UInt64
    }

    /// The first byte of a key in `entries`.
    private enum Section {
        /// By name. `modified` is the revision of the queue's last change.
        static let queues: Bytes = "q"
        /// By the job's key, with its version. Retries are apart, because a Take may have to skip many of them.
        static let untried: Bytes = "u"
        static let retries: Bytes = "r"
    }

    private var entries = OrderedMap()
    var sabotage: Sabotage?

    var isEmpty: Bool { entries.count == 0 }

    func freeCount(in keys: QueueKeys) -> Int {
        entries.count(under: Section.untried + keys[.jobs]) + entries.count(under: Section.retries + keys[.jobs])
    }

    /// The oldest free jobs behind a name, in order: up to `untried` that were never taken, and up to `retries` others.
    func freeJobs(in keys: QueueKeys, after name: Bytes = Bytes(), untried: Int, retries: Int) -> [FreeJob] {
        func oldest(_ section: Bytes, most: Int) -> [FreeJob] {
            let prefix = section + keys[.jobs]
            return entries.records(under: prefix, after: name, most: most).map {
                FreeJob(name: $0.key.dropping(prefix.count), attempts: $0.version - 1)
            }
        }
        return (oldest(Section.untried, most: untried) + oldest(Section.retries, most: retries)).sorted { $0.name < $1.name }
    }

    /// Visits the queues that changed after a revision, from a name on, until `visit` returns false.
    func forEachQueue(from name: Bytes = Bytes(), changedAfter revision: UInt64 = 0, _ visit: (QueueKeys) -> Bool) {
        if !name.isEmpty, let first = entries.record(for: Section.queues + name), first.modified > revision {
            guard visit(QueueKeys(name)) else { return }
        }
        entries.forEach(after: Section.queues + name, modifiedAfter: revision) { visit(QueueKeys($0.key.dropping(1))) }
    }

    /// `map` has the changes already.
    mutating func note(_ changes: [Change], in map: OrderedMap, at revision: UInt64) {
        var last: (keys: QueueKeys, job: Bytes)?
        changes.forEachKey { change in
            guard let (keys, folder, job) = QueueKeys.parse(change.key), folder != .ids, !job.isEmpty else { return }
            if folder == .claims, sabotage == .jobNeverTaken { return }
            if let last, last.keys != keys { review(last.keys, in: map, at: revision) }
            if last?.keys != keys || last?.job != job { review(job, of: keys, in: map) }
            last = (keys, job)
        }
        if let last { review(last.keys, in: map, at: revision) }
    }

    private mutating func review(_ job: Bytes, of keys: QueueKeys, in map: OrderedMap) {
        let key = keys[.jobs, job]
        if entries.remove(Section.untried + key) == nil { entries.remove(Section.retries + key) }
        guard let record = map.record(for: key) else { return }
        let isClaimed = sabotage != .jobClaimedTwice && map.record(for: keys[.claims, job]) != nil
        if !isClaimed, map.record(for: keys[.delays, job]) == nil { add(record) }
    }

    private mutating func review(_ keys: QueueKeys, in map: OrderedMap, at revision: UInt64) {
        if map.records(under: keys[.jobs], most: 1).isEmpty, map.records(under: keys[.dead], most: 1).isEmpty {
            entries.remove(Section.queues + keys.name)
        } else {
            add(keys, at: revision)
        }
    }

    private mutating func add(_ job: Record) {
        insert((job.version > 1 ? Section.retries : Section.untried) + job.key, modified: 0, version: max(job.version, 1))
    }

    private mutating func add(_ keys: QueueKeys, at revision: UInt64) {
        insert(Section.queues + keys.name, modified: revision, version: 1)
    }

    private mutating func insert(_ key: Bytes, modified: UInt64, version: UInt64) {
        let record = Record(Holding(cell: key, keyLength: key.count, modified: modified), Lineage(created: 0, version: version))
        entries.update(key) { _ in record }
    }
}

extension JobIndex {
    /// Builds the index from keys in byte order, in which a queue's claims and delays precede its jobs.
    struct Builder {
        private(set) var index = JobIndex()
        private var held = Set<Bytes>()
        private var lastQueue: QueueKeys?

        mutating func append(_ record: Record, at revision: UInt64) {
            guard let (keys, folder, job) = QueueKeys.parse(record.key), !job.isEmpty else { return }
            switch folder {
            case .ids: return
            case .claims, .delays:
                held.insert(keys[.jobs, job])
                return
            case .jobs: if held.remove(record.key) == nil { index.add(record) }
            case .dead: break
            }
            if keys != lastQueue { index.add(keys, at: revision) }
            lastQueue = keys
        }
    }
}

extension Keyspace {
    /// For a planted bug, which holds only while this entry is applied.
    @_spi(Sabotage) public mutating func apply(_ entry: Entry, wantsResult: Bool, with bug: Sabotage?) throws(Unapplicable) -> Outcome {
        _ = exchange(&contents.jobs.sabotage, with: bug)
        defer { _ = contents.jobs.sabotage.take() }
        return try apply(entry, wantsResult: wantsResult)
    }
}

extension Bytes {
    fileprivate static func + (start: Bytes, end: Bytes) -> Bytes { Bytes(start, end) }
}
