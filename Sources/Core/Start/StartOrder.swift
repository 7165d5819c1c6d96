public import Base
public import Consensus
public import LogFormat
public import Node
public import Storage

/// What `Start` asks of its host, which is the daemon or the simulator.
public enum StartOrder: Sendable {
    /// Answered by `StartEvent.finished`. There is one at a time, and a crash may interrupt it at any point.
    case work(StartWork)
    /// Answered by `StartEvent.answered`.
    case greet(StartCall, Hello)
    /// Run it on another thread. Answered by `StartEvent.listed`.
    case list(ArchiveQuestion)
    case report(StartNote)
}

public enum StartWork: Sendable {
    /// Lock the directory, finish interrupted work, and choose the store. Gives `opened`.
    case open
    /// Check the flags that matter only to a member of this name without a cluster.
    case checkFirstFlags(String)
    /// Gives `listening`.
    case listen(Identity)
    case convert(isForced: Bool)
    case repair(RecoveryFailure)
    /// Fail if a real etcd answers at one of these endpoints.
    case refuseEtcd([String])
    /// Look for data of earlier clusters. Gives `inspected`.
    case inspect(owner: String?)
    /// Record whether a force flag has been used.
    case markForce(isSpent: Bool)
    /// The host logs a failure, and goes on: a member with a full disk must still start.
    case save(StartRecord)
    /// Build the node with `Start.makeNode`. Gives `loaded` or `damaged`.
    case load

    // The rest give `recovered`.

    case create(Identity)
    /// Drop a node that was built, and read the directory. May also give `damaged`.
    case recover(loadsStore: Bool)
    case emptyLog
    case rewrite(Identity)
    /// Record the cluster that was found, in the layout that suits these peers.
    case settle(Identity, among: [Hello])
    /// The other founders are voters from the start, so the restored cluster serves nothing unless a majority is still empty.
    case restore(Identity, owner: String?)
    /// See `ForcedCluster`. It must not act unless the record is saved.
    case force(StartRecord)
}

public enum WorkResult: Sendable {
    case done
    case opened(DirectoryFacts)
    case listening(StartPlace)
    /// The summary is nil if the directory has no member. A restore also gives the record that it has saved.
    case recovered(LogSummary?, StartRecord? = nil)
    case damaged(RecoveryFailure)
    /// `setAside`: a folder with a removed member's data.
    case inspected(ArchiveContents, setAside: String?)
    case loaded(NodeReport)
}

/// What a data directory shows before its log is read.
public struct DirectoryFacts: Sendable {
    public var identity: Identity?
    public var needsConversion = false
    /// A file of another program's.
    public var foreignName: String?
    public var record: StartRecord?
    /// The path of the marker, if the previous start had a force flag.
    public var spentForce: String?

    public init() {}
}

public struct StartCall: Sendable {
    public let name: String?
    public let endpoint: String
    /// The contact's place in a `ClusterSearch`.
    var place: Int?
}

public enum StartEvent: Sendable {
    case finished(WorkResult)
    case answered(StartCall, Result<Hello, CallFailure>)
    case greeted(Hello)
    case listed(ArchiveAnswer)
}

public struct StartInput: Sendable {
    let now: Instant
    let wallMs: UInt64
    let event: StartEvent?

    public init(now: Instant, wallMs: UInt64, _ event: StartEvent? = nil) { (self.now, self.wallMs, self.event) = (now, wallMs, event) }
}

public enum StartNote: Sendable, Equatable {
    case info(String, cluster: ClusterID? = nil)
    case notice(String)
    case warning(String)
    case forced(ClusterID)
    /// Installers erase the member's disk when they read this one.
    case replaced(by: ClusterID)
}

public enum StartVerdict: Sendable {
    /// The node must not run yet. `Start.obstacle` may say why.
    case wait
    /// The same until an operator acts, also across restarts.
    case hold(Hold)
    case run
    case refuse(Bootstrap.Refusal)
    case fail(RecoveryFailure)
    /// Stop the node at once, leave this on the disk, and begin a new start.
    case startOver(Parting)
}

/// What a process leaves for the next start.
public enum Parting: Sendable {
    case setAside(MemberID, reason: String)
    case hold(StartRecord)

    /// For the log.
    public var reason: String {
        switch self {
        case .setAside(_, let reason): "\(reason): restarting to set its data aside and join again"
        case .hold: "this member must not go on serving: restarting to hold it"
        }
    }
}
