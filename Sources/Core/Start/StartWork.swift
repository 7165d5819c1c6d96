public import Archive
import Base
public import Consensus
public import LogFormat
import Node
public import Storage

/// Work on the disk or the network. Each kind carries the reply that turns its outcome into a `WorkResult`.
public enum StartWork: Sendable {
    /// Lock the directory, finish interrupted work, and choose the store.
    case open(WorkReply<DirectoryFacts>)
    /// Check the flags that matter only to a member of this name without a cluster.
    case checkFirstFlags(String, WorkReply<Void>)
    case listen(Identity, WorkReply<StartPlace>)
    /// Make a `Repair`, which changes nothing yet.
    case examine(RecoveryFailure, WorkReply<DataSummary>)
    /// Record whether a force flag has been used.
    case markForce(isSpent: Bool, WorkReply<Void>)
    /// The host logs a failure, and goes on: a member with a full disk must still start.
    case save(StartRecord, WorkReply<Void>)
    /// Record which cluster the member follows, or forget it.
    case mark(Destination?, WorkReply<Void>)
    /// Drop a node that was built, and write the new files beside the old ones. The outcome is that of `RebuildPlan.write`.
    case draft(RebuildPlan, WorkReply<String?>)
    case discardDraft(WorkReply<Void>)
    /// Build the node with `Start.makeNode`.
    case load(WorkReply<Result<DataSummary, RecoveryFailure>>)
    /// Look for data of earlier clusters: in the archive, and in the folder of a removed member. Nil: no automatic restore follows.
    case inspect(RestoreRequest?, WorkReply<(archive: ArchiveContents, setAside: String?)>)

    // These leave a recovered log. Its summary is nil if the directory has no member.

    case create(Identity, WorkReply<LogSummary?>)
    /// Drop a node that was built, and read the directory.
    case recover(loadsStore: Bool, WorkReply<Result<LogSummary?, RecoveryFailure>>)
    case emptyLog(WorkReply<LogSummary?>)
    case rewrite(Identity, WorkReply<LogSummary?>)
    /// Record the cluster that was found.
    case settle(Identity, WorkReply<LogSummary?>)
    /// The other founders are voters from the start, so the restored cluster serves nothing unless a majority is still empty.
    case restore(Identity, RestoreRequest, WorkReply<(log: LogSummary?, saved: StartRecord)>)
    /// See `ForcedCluster`. It must not act unless the record is saved, with the members that it leaves.
    case force(StartRecord, WorkReply<(log: LogSummary?, saved: StartRecord)>)

    // etcd's files

    case readEtcd(WorkReply<EtcdData>)
    /// For the output of `etcdutl snapshot restore`.
    case digestEtcd(WorkReply<RestoreClaim>)
    case convert(ConversionPlan, WorkReply<Void>)
    /// Ask these members what they hold. The header names no receiver.
    case survey([DownloadPlan.Source], Header, WorkReply<[DownloadChoice.Offer]>)
    /// False if the source stops sending.
    case download(DownloadPlan, WorkReply<Bool>)
    /// Fail if a real etcd answers at one of these endpoints.
    case refuseEtcd([String], WorkReply<Void>)
}

/// What `Start` does with the outcome of one kind of work. It has no effect until the host passes the result to `Start.step`.
public struct WorkReply<Outcome: Sendable>: Sendable {
    private let take: @Sendable (inout Start, Outcome) -> Void

    init(_ take: @escaping @Sendable (inout Start, Outcome) -> Void) { self.take = take }

    public func callAsFunction(_ outcome: Outcome) -> WorkResult { WorkResult { take(&$0, outcome) } }
}

public struct WorkResult: Sendable {
    let deliver: @Sendable (inout Start) -> Void
}

extension WorkReply<Void> {
    static let done = Self { _, _ in }

    /// The pause counts from the probe's end, because a probe of a host that is switched off takes seconds.
    static let probed = Self { start, _ in
        start.phase.search.update { [now = start.now] in $0.probeAt = now + .seconds(3) }
        start.phase.conversion.update { [now = start.now] in $0.probeAt = now + .seconds(1) }
    }
}

extension WorkReply<LogSummary?> {
    static let recovered = Self { $0.recovered($1) }
}

extension StartWork {
    static func recover(loadsStore: Bool) -> Self {
        let reply = WorkReply<Result<LogSummary?, RecoveryFailure>> { start, outcome in
            switch outcome {
            case .success(let log): start.recovered(log)
            case .failure(let failure): start.found(failure)
            }
        }
        return .recover(loadsStore: loadsStore, reply)
    }

    static func loadNode() -> Self {
        let reply = WorkReply<Result<DataSummary, RecoveryFailure>> { start, outcome in
            switch outcome {
            case .success(let own): start.beginCheck(of: own)
            case .failure(let failure): start.found(failure)
            }
        }
        return .load(reply)
    }

    static func force(_ record: StartRecord) -> Self {
        let reply = WorkReply<(log: LogSummary?, saved: StartRecord)> { start, outcome in
            start.recovered(outcome.log)
            start.finishForcing(outcome.saved)
        }
        return .force(record, reply)
    }
}
