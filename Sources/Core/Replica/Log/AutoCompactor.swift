public import Base
import Consensus
import Keyspace
import Storage

/// When a member compacts history on its own while it leads. Each rule applies independently, and nil turns it off.
public struct CompactionPolicy: Sendable, Equatable {
    /// A revision stays readable for at least this long after it was current.
    public var age: Interval?
    /// This many revisions before the current one stay readable.
    public var revisions: UInt64?
    /// How often `revisions` is enforced. As in etcd, this gives watchers and paged lists time to get through a burst.
    public var revisionsPeriod = Interval.seconds(300)
    /// History is halved while the store is larger than this. For a quota that the member's memory could not hold.
    public var storeBytes: Int?

    public init() {}
}

/// Proposes the compactions that the `CompactionPolicy` asks for. A lost proposal is made up for by the next.
struct AutoCompactor: ~Copyable {
    /// The revision at intervals over the last `age`, oldest first. Followers sample too, so a leader change delays nothing.
    private var samples: [(at: Instant, revision: UInt64)] = []
    private var samplesAt = Instant.never
    private var countsAt = Instant.never
    private var weighsAt = Instant.never
    /// The earliest of the three.
    private(set) var deadline = Instant.never

    init(_ policy: CompactionPolicy, now: Instant) {
        if policy.age != nil { samplesAt = now }
        if policy.revisions != nil { countsAt = now + policy.revisionsPeriod }
        if policy.storeBytes != nil { weighsAt = now }
        deadline = min(samplesAt, countsAt, weighsAt)
    }

    mutating func follow(_ policy: CompactionPolicy, now: Instant) {
        weighsAt = policy.storeBytes == nil ? .never : now
        deadline = min(samplesAt, countsAt, weighsAt)
    }

    mutating func step(_ core: inout ReplicaCore) {
        guard core.now >= deadline else { return }
        let target = max(targetByAge(core), targetByCount(core), targetBySize(core))
        deadline = min(samplesAt, countsAt, weighsAt)
        guard core.raft.role == .leader, target > max(1, core.keyspace.compactedRevision), core.keyspace.featureLevel >= .ranges,
            !core.storage.isFull
        else { return }
        core.input.proposals.append(
            Proposal(kind: .compaction, version: Compaction.onceVersion, caller: .member, data: Compaction.encode(target)))
    }

    // Each returns 0 when it asks for nothing.

    private mutating func targetByAge(_ core: borrowing ReplicaCore) -> UInt64 {
        let now = core.now
        guard now >= samplesAt, let age = core.limits.compaction.age else { return 0 }
        samplesAt = now + .milliseconds(max(age.milliseconds / 10, 100))
        samples.append((now, core.keyspace.revision))
        let expired = samples.prefix { $0.at + age <= now }
        samples.removeFirst(expired.count)
        return expired.last?.revision ?? 0
    }

    private mutating func targetByCount(_ core: borrowing ReplicaCore) -> UInt64 {
        guard core.now >= countsAt, let kept = core.limits.compaction.revisions else { return 0 }
        countsAt = core.now + core.limits.compaction.revisionsPeriod
        return max(core.keyspace.revision, kept) - kept
    }

    private mutating func targetBySize(_ core: borrowing ReplicaCore) -> UInt64 {
        guard core.now >= weighsAt, let most = core.limits.compaction.storeBytes else { return 0 }
        weighsAt = core.now + .milliseconds(100)
        let space = core.keyspace.space
        // Watchers need some history however large the current keys are.
        return space.historyBytes > max(most - space.usedBytes, most / 4) ? core.keyspace.middleOfPast : 0
    }
}
