import Archive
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
    /// Look up the addresses of the group's name. Answered by `StartEvent.resolved`.
    case resolve(HostPort)
    /// Run it on another thread. Answered by `StartEvent.listed`.
    case list(ArchiveQuestion)
    /// Run the `Repair` that `StartWork.examine` has made, beside any other work. Answered by `StartEvent.repaired`.
    case repair
    case report(StartNote)
}

/// What a data directory shows before its log is read.
public struct DirectoryFacts: Sendable {
    public var identity: Identity?
    public var needsConversion = false
    /// A file of another program's.
    public var foreignName: String?
    /// It has the folder of a removed member.
    public var hasDataSetAside = false
    public var record: StartRecord?
    public var destination: Destination?
    /// The previous start had a force flag, and has left the marker at this path.
    public var hasSpentForce = false
    public var forceMarker = "the marker"
    /// When each segment of the log was last modified, or etcd's newest one. Milliseconds since 1970.
    public var segmentTimes: [(number: UInt64, modifiedMs: UInt64)] = []
    /// The member stopped before its slow disk had the committed entries up to here.
    public var committed: Index = 0

    public init() {}
}

public struct StartCall: Sendable {
    /// Which roster takes the answer.
    enum Purpose { case member, group, formerMember }

    /// Empty if it is not known who should answer.
    public let name: String
    public let endpoint: String
    /// The name that has resolved to `endpoint`.
    public internal(set) var group: HostPort?
    var purpose = Purpose.member
}

public enum StartEvent: Sendable {
    case finished(WorkResult)
    case answered(StartCall, Result<Hello, CallFailure>)
    case greeted(Hello)
    /// Nil if no name server has answered.
    case resolved([HostPort]?)
    case listed(ArchiveAnswer)
    /// `Repair.isStuck` has changed.
    case repairing(isStuck: Bool)
    /// With the failure, if the repair has given up.
    case repaired(RecoveryFailure?)
}

public struct StartInput: Sendable {
    let now: Instant
    let wallMs: UInt64
    let event: StartEvent?

    public init(now: Instant, wallMs: UInt64, _ event: StartEvent? = nil) {
        self.now = now
        self.wallMs = wallMs
        self.event = event
    }
}

public enum StartNote: Sendable, Equatable {
    case info(String, cluster: ClusterID? = nil)
    case notice(String)
    case warning(String)
    case forced(ClusterID)
    /// Installers erase the member's disk when they read these two.
    case removed
    case replaced(by: ClusterID)
}

public enum StartVerdict: Sendable {
    /// The node must not run yet. `Start.obstacle` may say why.
    case wait
    /// The same until an operator acts, also across restarts.
    case hold(Hold)
    case run
    case refuse(StartRefusal)
    case fail(RecoveryFailure)
    /// Stop the node at once, leave this on the disk, and begin a new start.
    case startOver(Parting)
}

/// Why a member must not start.
public enum StartRefusal: Error, Equatable {
    case usage(String)
    /// Its data and its cluster do not fit together.
    case identity(String)
}

/// What a process leaves for the next start.
public enum Parting: Sendable {
    /// With the address of a member that the flags do not list, if only that one is known to run.
    case setAside(MemberID, reason: String, Destination?)
    case hold(StartRecord)
    /// Set the data aside, and remember where to go.
    case follow(MemberID, Destination)
    /// Set the data aside, and put the draft in its place, with this record. A force flag that is set counts as used.
    case rebuild(MemberID, StartRecord, spendsForce: Bool)

    /// For the log.
    public var reason: String {
        switch self {
        case .setAside(_, let reason, _): "\(reason): restarting to set its data aside and join again"
        case .hold: "this member must not go on serving: restarting to hold it"
        case .follow(_, let destination): "restarting to set this member's data aside, and join cluster \(destination.cluster)"
        case .rebuild(_, let record, _): "restarting to set this member's old data aside, and run the rebuilt cluster \(record.cluster)"
        }
    }
}
