import Base

public struct QueueCounts: Hashable, Sendable {
    public var queue: Bytes
    public var waiting = 0
    public var running = 0
    public var delayed = 0
    public var dead = 0

    public init(_ queue: Bytes) { self.queue = queue }
}

/// A request for a queue's counts, and a page of its jobs.
public struct JobListing: Hashable, Sendable {
    /// The numbers are those of queue.proto.
    public enum State: UInt32, CaseIterable, Sendable { case waiting = 1, running, delayed, dead }

    /// Of jobs, and of queues.
    public static let longestPage = 1_000
    static let previewBytes = 1 << 10

    public var keys: QueueKeys
    /// Nil: only the counts.
    public var state: State?
    public var after: Bytes
    /// 0: a full page.
    public var limit: UInt32
    public var isPreview: Bool

    public init(_ queue: Bytes, state: State? = nil, after: Bytes = Bytes(), limit: UInt32 = 0, isPreview: Bool = false) {
        keys = QueueKeys(queue)
        self.state = state
        self.after = after
        self.limit = limit
        self.isPreview = isPreview
    }
}

public struct JobPage: Hashable, Sendable {
    public var counts: QueueCounts
    public var jobs: [Job]
    /// Where the next page starts; empty on the last one.
    public var next: Bytes

    public init(_ counts: QueueCounts, jobs: [Job] = [], next: Bytes = Bytes()) {
        self.counts = counts
        self.jobs = jobs
        self.next = next
    }
}

public struct QueuePage: Hashable, Sendable {
    public var queues: [QueueCounts]
    /// Where the next page starts; empty on the last one.
    public var next: Bytes

    public init(_ queues: [QueueCounts] = [], next: Bytes = Bytes()) {
        self.queues = queues
        self.next = next
    }
}

extension FrozenKeyspace {
    public func page(of listing: JobListing) -> JobPage {
        var page = JobPage(contents.counts(of: listing.keys))
        guard let state = listing.state else { return page }
        let most = listing.limit == 0 ? JobListing.longestPage : min(Int(listing.limit), JobListing.longestPage)
        let names = contents.names(in: state, of: listing.keys, after: listing.after, most: most + 1)
        var bytes = 0
        for (place, name) in names.enumerated() {
            var job = contents.job(name, in: state, of: listing.keys)
            if listing.isPreview { job.update { $0.payload = $0.payload.cut(to: JobListing.previewBytes) } }
            bytes += job?.resultSize ?? 0
            guard place < most, page.jobs.isEmpty || bytes <= JobTake.mostBytes else {
                page.next = names[place - 1]
                break
            }
            if let job { page.jobs.append(job) }
        }
        return page
    }

    public func queues(under prefix: Bytes, after name: Bytes) -> QueuePage {
        var page = QueuePage()
        contents.jobs.forEachQueue(from: max(prefix, name)) { keys in
            guard keys.name.hasPrefix(prefix) else { return false }
            if page.queues.count == JobListing.longestPage {
                page.next = page.queues[page.queues.count - 1].queue
            } else if keys.name != name {
                page.queues.append(contents.counts(of: keys))
            }
            return page.next.isEmpty
        }
        return page
    }
}

extension KeyspaceContents {
    /// A claim or a delay may have lost its job, so the jobs bound their numbers.
    fileprivate func counts(of keys: QueueKeys) -> QueueCounts {
        var counts = QueueCounts(keys.name)
        counts.waiting = jobs.freeCount(in: keys)
        let held = map.count(under: keys[.jobs]) - counts.waiting
        counts.running = min(held, map.count(under: keys[.claims]))
        counts.delayed = held - counts.running
        counts.dead = map.count(under: keys[.dead])
        return counts
    }

    fileprivate func names(in state: JobListing.State, of keys: QueueKeys, after name: Bytes, most: Int) -> [Bytes] {
        guard state != .waiting else { return jobs.freeJobs(in: keys, after: name, untried: most, retries: most).map(\.name) }
        let prefix = keys[state == .running ? .claims : state == .delayed ? .delays : .dead]
        return map.records(under: prefix, after: name, most: most).map { $0.key.dropping(prefix.count) }
    }

    fileprivate func job(_ name: Bytes, in state: JobListing.State, of keys: QueueKeys) -> Job? {
        switch state {
        case .waiting: return map.record(for: keys[.jobs, name]).map { Job($0, named: name) }
        case .running: return map.record(for: keys[.claims, name]).flatMap { job(name, in: keys, claimedBy: $0) }
        case .dead: return map.record(for: keys[.dead, name]).map { DeadLetter.decode($0.bytes, named: name) }
        case .delayed:
            guard var job = job(name, in: .waiting, of: keys), let delay = map.record(for: keys[.delays, name]) else { return nil }
            job.lease = delay.lease
            job.error = delay.bytes.cut(to: JobResult.longestError)
            return job
        }
    }
}
