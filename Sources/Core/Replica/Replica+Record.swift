import Base
import Consensus
import Keyspace
import Storage

/// What one step did, beside its effects: what the simulator's checkers compare between members.
package struct StepRecord: Sendable {
    /// What the disk was told.
    package var write: Write?
    /// The entries applied, in order.
    package var applied: [Applied] = []

    package struct Applied: Sendable {
        package var index: Index
        package var term: Term
        /// Of the keyspace after it, and everything before.
        package var digest: UInt64
        package var revision: UInt64
        /// The earliest revision that can be read.
        package var earliest: UInt64
        /// Where `StepRecord.changes` has what it did to keys.
        package var changes: Range<Int>
        /// The rule that the entry set or removed.
        package var quota: PrefixQuota?

        package init(index: Index, term: Term, digest: UInt64, revision: UInt64, earliest: UInt64, changes: Range<Int>) {
            (self.index, self.term, self.digest, self.revision) = (index, term, digest, revision)
            (self.earliest, self.changes) = (earliest, changes)
        }
    }

    package var changes: [DigestedChange] = []
    /// A part that the step let rest had work to do.
    package var hasSkippedWork = false

    package init() {}

    mutating func note(_ entry: Entry, _ keyspace: borrowing Keyspace) {
        let first = changes.count
        changes += keyspace.digestedChanges
        applied.append(
            Applied(
                index: entry.index, term: entry.term, digest: keyspace.digested ?? 0, revision: keyspace.revision,
                earliest: keyspace.compactedRevision, changes: first..<changes.count))
        if entry.kind == .prefixQuota { applied[applied.count - 1].quota = try? PrefixQuota(decoding: entry.data) }
    }

    package mutating func removeAll() {
        if write != nil { write = nil }
        applied.clear()
        changes.clear()
        hasSkippedWork = false
    }
}

/// The numbers of a member after a step: cheap to take, for checkers that look at each.
package struct Glance: Sendable {
    /// The first invariant of Raft that was found broken; nil unless `Parameters.keepsBrokenLaws`.
    package var brokenLaw: StaticString?
    package var role: Role
    package var term: Term
    package var votedFor: MemberID?
    package var leader: MemberID?
    package var commitIndex: Index
    /// Of the configuration that it goes by.
    package var configurationIndex: Index
    package var appliedIndex: Index
    package var featureLevel: FeatureLevel
    package var lastIndex: Index
    /// A snapshot covers the log through this one.
    package var baseIndex: Index
    package var durableIndex: Index
    package var firstIndexInMemory: Index
    package var bytesInMemory: Int
    /// Requests taken and not answered, and the bytes of their commands.
    package var requests: Int
    package var requestBytes: Int
    /// Changes of members or of leadership among them.
    package var changes: Int
    /// Of the keyspace.
    package var digest: UInt64
    /// Entries that wait for the disk, in bytes, and messages that wait for them.
    package var backlogBytes: Int
    package var waitingMessages: Int
}

extension Replica {
    /// Begins to fill `record`, which the caller empties between steps.
    /// - Parameter history: how much of the past is kept, the same on all members.
    package mutating func startRecord(_ history: HistoryLimits = HistoryLimits()) {
        record = record ?? StepRecord()
        core.keyspace.beginHistory(within: history)
        core.keyspace.startDigest()
    }

    /// The next turn begins a snapshot, however little there is to put in it.
    package mutating func demandSnapshot() {
        snapshotter.demand()
        upkeep.isDirty = true
    }
    /// What a command that reads finds in what is applied here.
    package borrowing func found(_ command: Command) -> Outcome { core.keyspace.read(command) }

    package borrowing func glance() -> Glance {
        Glance(
            brokenLaw: core.raft.brokenLaw, role: core.raft.role, term: core.raft.term, votedFor: core.raft.votedFor,
            leader: core.raft.leader,
            commitIndex: core.raft.commitIndex, configurationIndex: core.raft.configurationIndex, appliedIndex: core.keyspace.appliedIndex,
            featureLevel: core.keyspace.featureLevel, lastIndex: core.raft.lastIndex,
            baseIndex: core.raft.baseIndex, durableIndex: core.raft.durableIndex, firstIndexInMemory: core.raft.firstIndexInMemory,
            bytesInMemory: core.raft.bytesInMemory, requests: core.requestCount, requestBytes: core.requestBytes,
            changes: membership.count + (transfer.isUnderWay ? 1 : 0),
            digest: core.keyspace.digested ?? 0,
            backlogBytes: core.storage.backlogBytes, waitingMessages: logWriter.waitingMessages)
    }

    /// The term of the entry at `index`; nil when it is not in the log.
    package borrowing func term(at index: Index) -> Term? { core.raft.term(at: index) }
    /// Nobody else can be elected, as far as this member's clock can be trusted.
    package borrowing func holdsLease(at instant: Instant) -> Bool { core.raft.holdsLease(at: instant) }
    /// A snapshot of another member is on its way in.
    package var isInstalling: Bool { installer.incomingIndex != nil }
    /// As a leader, it is handing over or lacks disk space.
    package var holdsProposals: Bool { transfer.isUnderWay || core.storage.isFull || core.raft.hasFullQuorum }
    /// Its own configuration gives it a vote.
    package var isVoter: Bool { core.raft.configuration[core.raft.id]?.isVoter == true }
    /// Of the whole keyspace, key by key.
    package borrowing func digestOfEverything() -> UInt64 { core.keyspace.digestOfEverything() }
    /// The earliest revision that it can tell of; nil when it keeps no past.
    package var earliestRevision: UInt64? { core.keyspace.earliestRevision }
    /// Of the whole keyspace as it was at a revision from `earliestRevision` on.
    package borrowing func digestOfEverything(at revision: UInt64) -> UInt64 { core.keyspace.digestOfEverything(at: revision) }
    /// Everything that can be checked on one member, O(log in memory).
    package borrowing func checkEverything() { core.raft.checkEverything() }
}
