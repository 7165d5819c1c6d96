/// A bug that others shipped, planted on purpose where the rule lives that it breaks: what the simulator cannot find
/// planted it would not find by chance. Only the simulator and tests can set one; a server has no way to.
///
/// Each rule compares one optional byte, which is nil in a server.
@_spi(Sabotage) public enum Sabotage: String, CaseIterable, Sendable {
    // Elections
    case noNoop = "no-noop"
    case termNotDurable = "term-not-durable"
    case voteNotDurable = "vote-not-durable"
    case campaignNotDurable = "campaign-not-durable"
    case preVoteRaisesTerm = "pre-vote-raises-term"
    case preVoteTakesVote = "pre-vote-takes-vote"
    case preVotesCounted = "pre-votes-counted"
    case staleLeaderUnanswered = "stale-leader-unanswered"
    case noPreVote = "no-pre-vote"
    case voteTwice = "vote-twice"
    case voteForShorterLog = "vote-for-shorter-log"
    case voteByLength = "vote-by-length"
    case electMinusOne = "elect-minus-one"
    case campaignsDoNotWait = "campaigns-do-not-wait"

    // Members and leadership
    case changeBeforeOwnCommit = "change-before-own-commit"
    case changesOverlap = "changes-overlap"
    case changeWithoutQuorum = "change-without-quorum"
    case changeWithoutTrial = "change-without-trial"
    case transferAsksFirst = "transfer-asks-first"
    case removedCampaigns = "removed-campaigns"
    case leaderNotProtected = "leader-not-protected"
    case transferToLearner = "transfer-to-learner"
    case transferToLaggard = "transfer-to-laggard"
    case transferInDoubt = "transfer-in-doubt"
    case learnerRefusesVotes = "learner-refuses-votes"
    case learnerRunsAhead = "learner-runs-ahead"
    case learnerCounts = "learner-counts"
    case removedLeaderCountsItself = "removed-leader-counts-itself"
    case removedLeaderStays = "removed-leader-stays"
    case configurationNotRolledBack = "configuration-not-rolled-back"
    case absenceMeansRemoval = "absence-means-removal"

    // Replication
    case commitEarlierTerms = "commit-earlier-terms"
    case commitMinusOne = "commit-minus-one"
    case commitUnverified = "commit-unverified"
    case truncateWithoutConflict = "truncate-without-conflict"
    case entriesFromOlderTerm = "entries-from-older-term"
    case acknowledgeBeforeDurable = "acknowledge-before-durable"
    case acknowledgeUnverified = "acknowledge-unverified"
    case ownCopyNotDurable = "own-copy-not-durable"
    case singleNotDurable = "single-not-durable"
    case lateCompletion = "late-completion"
    case heartbeatUnanswered = "heartbeat-unanswered"
    case backUpTooFew = "back-up-too-few"
    case lossIgnored = "loss-ignored"

    // Reads
    case readBeforeNoop = "read-before-noop"
    case readWithoutRound = "read-without-round"
    case readNumberReused = "read-number-reused"
    case leaseOnArrival = "lease-on-arrival"
    case leaseOutlivesTransfer = "lease-outlives-transfer"
    case promiseForgotten = "promise-forgotten"
    case leaseUnasked = "lease-unasked"
    case ownSilence = "own-silence"

    // The disk
    case stateNotSynced = "state-not-synced"
    case olderStateSlot = "older-state-slot"
    case logNotSynced = "log-not-synced"
    case directoryNotSynced = "directory-not-synced"
    case syncErrorIgnored = "sync-error-ignored"
    case fullDiskIgnored = "full-disk-ignored"
    case hungDiskLeads = "hung-disk-leads"
    case fullDiskLeads = "full-disk-leads"

    // Repair
    case repairTrustsOwnEnd = "repair-trusts-own-end"
    case repairIgnoresTerm = "repair-ignores-term"
    case repairDropsCommitted = "repair-drops-committed"
    case lostVoteIgnored = "lost-vote-ignored"

    // Snapshots
    case snapshotDropsLog = "snapshot-drops-log"
    case uncommittedReplayed = "uncommitted-replayed"
    case olderSnapshotInstalled = "older-snapshot-installed"
    case gapAfterRestart = "gap-after-restart"
    case snapshotNotSynced = "snapshot-not-synced"
    case snapshotNotCut = "snapshot-not-cut"
    case logCutBeforeSnapshot = "log-cut-before-snapshot"
    case logNotKept = "log-not-kept"
    case snapshotOutrun = "snapshot-outrun"
    case sharingNotInSnapshot = "sharing-not-in-snapshot"
    case answersNotInSnapshot = "answers-not-in-snapshot"
    case historyNotInSnapshot = "history-not-in-snapshot"
    case staleConfigurationInSnapshot = "stale-configuration-in-snapshot"
    case wipedDiskRejoins = "wiped-disk-rejoins"

    // Watchers, locks, leases and the past
    case watchMissesFirst = "watch-misses-first"
    case watchToldTwice = "watch-told-twice"
    case watchSkipsCompacted = "watch-skips-compacted"
    case busyWatcherSkips = "busy-watcher-skips"
    case progressOvertakes = "progress-overtakes"
    case futureWatchGoesBack = "future-watch-goes-back"
    case watchWakeUpLost = "watch-wake-up-lost"
    case revisionSplit = "revision-split"
    case resumeSkipsChanges = "resume-skips-changes"
    case progressPassesPaused = "progress-passes-paused"
    case progressPassesLarge = "progress-passes-large"
    case fragmentsEndEarly = "fragments-end-early"
    case lockWithoutKey = "lock-without-key"
    case lockOrderedByWrite = "lock-ordered-by-write"
    case lockWaiterForgotten = "lock-waiter-forgotten"
    case leaseTimeNotRenewed = "lease-time-not-renewed"
    case keepAliveUnconfirmed = "keep-alive-unconfirmed"
    case oldLeaderEndsLeases = "old-leader-ends-leases"
    case leaseAlwaysRenewed = "lease-always-renewed"
    case olderRevisionInSnapshot = "older-revision-in-snapshot"
    case fullDiskCompacts = "full-disk-compacts"

    // The member
    case sentBeforeSync = "sent-before-sync"
    case answeredBeforeCommit = "answered-before-commit"
    case forwardRetried = "forward-retried"
    case forwardsNotSplit = "forwards-not-split"
    case clockDecidesApply = "clock-decides-apply"
    case fullDiskDecidesApply = "full-disk-decides-apply"
    case ownQuotaDecidesApply = "own-quota-decides-apply"
    case readPassesLongEntry = "read-passes-long-entry"
    case longEntryUndoesSnapshot = "long-entry-undoes-snapshot"
    case ownWriteUnseen = "own-write-unseen"
    case levelRaisedUnasked = "level-raised-unasked"
    case givenUpApplied = "given-up-applied"
    case logByWallClock = "log-by-wall-clock"
    case historyByWallClock = "history-by-wall-clock"
    case comparesOnArrival = "compares-on-arrival"
    case unknownEntryTaken = "unknown-entry-taken"

    // Founding and reservations
    case minorityFounds = "minority-founds"
    case pledgeIgnored = "pledge-ignored"
    case foundsBesideCluster = "founds-beside-cluster"
    case reservationKept = "reservation-kept"
    case learnerPromotesItself = "learner-promotes-itself"
    case promotedBehind = "promoted-behind"
    case newcomerInheritsVote = "newcomer-inherits-vote"
    case replacedWithoutQuorum = "replaced-without-quorum"
    case emptyMajorityFounds = "empty-majority-founds"
    case foundsOverArchive = "founds-over-archive"

    // Starting
    case usersAreNoData = "users-are-no-data"
    case forceKeepsID = "force-keeps-id"
    case forcesBesideQuorum = "forces-beside-quorum"
    case forcesAgain = "forces-again"
    case copyRuns = "copy-runs"
    case setAsideWithoutQuorum = "set-aside-without-quorum"
    case soleVoterAsksNobody = "sole-voter-asks-nobody"
    case successorIgnored = "successor-ignored"
    case archivedSuccessorIgnored = "archived-successor-ignored"
    case smallerRivalServes = "smaller-rival-serves"
    case restoresForeignTimeline = "restores-foreign-timeline"
    case rivalNotReported = "rival-not-reported"
    case movesNotPublished = "moves-not-published"

    // Memory
    case slowReaderKept = "slow-reader-kept"
    case stalledReaderSpared = "stalled-reader-spared"
    case deletionNotCounted = "deletion-not-counted"
    case shortMemoryCompacts = "short-memory-compacts"

    // Prefix quotas
    case quotasNotInSnapshot = "quotas-not-in-snapshot"
    case quotaOnlyBeforeLog = "quota-only-before-log"

    // Members that are slow, and links that corrupt
    case receivedCopyCounts = "received-copy-counts"
    case leaderAwaitsOwnDisk = "leader-awaits-own-disk"
    case slowFollowerStarved = "slow-follower-starved"
    case slowLeaderStays = "slow-leader-stays"
    case refusedWriteSkipped = "refused-write-skipped"
    case checksumIgnored = "checksum-ignored"
    case upkeepNotWoken = "upkeep-not-woken"

    // Lease checkpoints
    case renewalKeepsCheckpoint = "renewal-keeps-checkpoint"
    case checkpointIgnored = "checkpoint-ignored"

    // The scheduler
    case noReservedShare = "no-reserved-share"
    case firstComeFirstServed = "first-come-first-served"
    case watchersNotByClient = "watchers-not-by-client"

    // Converting etcd's data
    case conversionByMajority = "conversion-by-majority"
    case longestCopyConverted = "longest-copy-converted"
    case downloadFromLaggard = "download-from-laggard"
    case restoredCopyDropped = "restored-copy-dropped"
    case restoredMemberRejoins = "restored-member-rejoins"

    // Copies of a running member's directory
    case recycledUnderCopy = "recycled-under-copy"
    case damagedCopyTrimmed = "damaged-copy-trimmed"

    // The archive
    case uncommittedArchived = "uncommitted-archived"
    case baseMisnamed = "base-misnamed"
    case retentionDropsBase = "retention-drops-base"
    case lateEntriesOnTime = "late-entries-on-time"
}
