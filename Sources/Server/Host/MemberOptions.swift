public import Base
import Consensus
import Files
public import Keyspace
import MemberFiles
import Node
import Platform
public import Replica
import Start
import Storage
public import TLS

/// How one member is started. What its disk already says comes first: a member is who its data directory says it is.
public struct MemberOptions: Sendable {
    /// Nil: the name in the data directory, or "n1".
    public var name: String?
    public var dataDirectory = "swiftwater-data"
    /// It was started under the name `etcd`, so it needs no setting that etcd lacks.
    public var isNamedEtcd = false
    public var recovery = RecoveryOptions()
    /// See `RootPassword`.
    public var rootPassword: Bytes?
    /// See `RootReset`.
    public var rootResetTag: String?
    /// Ends the process with this message, if a setting proves unusable once the member knows its users.
    public var refuseSetting: @Sendable (String) -> Void = { _ in }
    public var passwordHash = Password.Scheme.scrypt
    /// Where it serves clients and peers alike.
    public var listen = HostPort(host: "127.0.0.1", port: 7401)
    /// Further addresses that serve the same. Others find it at `listen`, unless `advertise` says otherwise.
    public var alsoListen: [HostPort] = []
    /// How others reach it; nil: as it listens.
    public var advertise: HostPort?
    /// The members that a new cluster starts with, by name. Empty: this one alone.
    public var initialCluster: [NamedAddress] = []
    /// Some member of the cluster that a new member joins, or under `--bootstrap auto` a name for all of them.
    public var join: HostPort?
    /// One that joins is to stay a learner.
    public var isLearner = false
    public var membership = MembershipOptions()
    /// The largest value that this member accepts when it leads, in bytes. Nil: `maxRequestSize`, or 1.5 MiB.
    public var maxValueSize: Int?
    /// These two hold on every API. Nil: each API has its own default.
    public var maxRequestSize: Int?
    public var maxTransactionOperations: Int?
    public var memory = MemoryBudget.detected()
    /// `memory` was not given, so it follows the limit of the control group.
    public var followsMemoryLimit = false
    /// Nil: it derives from `memory`.
    public var quota: Int?
    /// `quota` only caps the one that derives from `memory`, as etcd's default does.
    public var isQuotaDefault = false
    /// Makes the allocator return its free pages to the system.
    public var releaseFreeMemory: @Sendable () -> Void = {}
    /// Nil: it derives from the available cores.
    public var ioThreads: Int?
    /// Where HTTP alone is spoken, beside `listen`.
    public var http: HostPort?
    public var heartbeatInterval = Interval.milliseconds(50)
    /// The shortest time without a leader after which a member campaigns; the longest is twice that.
    public var electionTimeout = Interval.milliseconds(500)
    /// How often an idle etcd watch that asked for progress notifications gets one.
    public var watchProgressInterval = Interval.seconds(600)
    public var slow = SlowThresholds()
    public var replicaLimits = ReplicaLimits()
    /// Who this member is to others, and whom it believes. Nil: there is no TLS.
    public var credentials: CredentialStore?
    /// Without TLS: serves whoever reaches it, also from other machines. With it: serves those without TLS as well, and speaks so to members
    /// that have none yet, while a cluster changes over.
    public var isInsecure = false
    public var listeners = ListenerOptions()
    /// A file, or "syslog". Nil: changes of users and members go to the ordinary log.
    public var auditLog: String?
    /// Every read and write gets a line there.
    public var auditsData = false
    /// Of the tokens that this member issues. Nil: 12 idle hours.
    public var tokenLifetime: TokenLifetime?
    public var archive: ArchiveOptions?
    /// Nil: no traces.
    public var traceEndpoint: TraceEndpoint?
    /// The share of requests without a traceparent that are traced.
    public var traceSample = 0.0
    /// Whether a learner fails `/readyz`.
    public var readyzRequiresVoter = false
    /// Serves the Fault service: for experiments and tests, never where anything depends on this member.
    public var enableFaults = false

    public init() {}

    /// Raft's parameters from the flags.
    package var parameters: Parameters {
        var parameters = Parameters()
        parameters.heartbeatInterval = heartbeatInterval
        parameters.electionTimeout =
            electionTimeout...Interval(nanoseconds: 2 * electionTimeout.nanoseconds)
        parameters.savesWakeups = true
        parameters.readPatience = max(parameters.readPatience, electionTimeout)
        parameters.stallPatience = max(parameters.stallPatience, electionTimeout / 2)
        // Entries in memory may not crowd out the store of a small member.
        parameters.tailBytes = memory.share(64, atMost: parameters.tailBytes)
        parameters.maxInflightBytes = memory.share(64, atMost: parameters.maxInflightBytes)
        parameters.maxUnappliedBytes = memory.share(32, atMost: parameters.maxUnappliedBytes)
        return parameters
    }

    /// Flags that contradict each other or could never work: exit code 64.
    public func validate() throws(StartFailure) {
        // etcd takes any name, and so do the ways to start that come from it.
        if let name, !(membership.start == .all ? Self.isName(name) : Configuration.isName(name)) {
            throw .usage("--name '\(name)' is not a valid name: use 1 to 253 letters, digits, '-', '_' or '.'")
        }
        guard !dataDirectory.isEmpty else { throw .usage("--data-dir is empty") }
        if let objection = Folder.objection(toMaking: dataDirectory) { throw .usage("--data-dir: \(objection)") }
        guard parameters.areSensible else {
            throw .usage("--election-timeout must be at least twice --heartbeat")
        }
        try validateLimits()
        try validateIOThreads()
        guard join == nil || initialCluster.isEmpty || membership.start == .auto else {
            throw .usage("use --join for an existing cluster or --initial-cluster for a new one, not both")
        }
        try validateReachability()
        guard !isLearner || join != nil else { throw .usage("--learner requires --join") }
        guard auditLog != nil || !auditsData else { throw .usage("--audit-data requires --audit-log") }
        guard (0...1).contains(traceSample) else { throw .usage("--trace-sample must be between 0 and 1") }
        guard traceEndpoint != nil || traceSample == 0 else { throw .usage("--trace-sample requires --trace-endpoint") }
        try validateCluster()
        try validateMembership()
        try checkExposure()
        if let name { try checkCertificate(of: name) }
    }

    private func validateReachability() throws(StartFailure) {
        let isListed = founders.contains { $0.name == name ?? "n1" }
        guard join == nil || isListed || advertise != nil || !membership.peerURLs.isEmpty || !listen.isUnspecified else {
            throw .usage("peers cannot reach a member at --listen \(listen): add --advertise HOST:PORT")
        }
        if let advertise, advertise.isUnspecified { throw .usage("--advertise \(advertise) is not an address that peers can connect to") }
        for member in initialCluster {
            guard !member.address.isUnspecified else {
                throw .usage("peers cannot reach '\(member.name)' at \(member.address): --initial-cluster needs its own address")
            }
        }
    }

    private func validateCluster() throws(StartFailure) {
        guard !initialCluster.isEmpty else { return }
        var names: Set<String> = []
        var addresses: Set<String> = []
        for member in initialCluster {
            guard Self.isName(member.name) else { throw .usage("'\(member.name)' in --initial-cluster is not a valid name") }
            guard names.insert(member.name).inserted else {
                throw .usage("'\(member.name)' occurs twice in --initial-cluster")
            }
            guard addresses.insert(member.address.description).inserted else {
                throw .usage("\(member.address) occurs twice in --initial-cluster")
            }
        }
        let own = name ?? "n1"
        guard names.contains(own) || membership.start == .auto else {
            throw .usage("--initial-cluster does not name this member, '\(own)'")
        }
    }

    /// For a member that has no cluster yet. Later it may move, and keep its old `--initial-cluster`.
    package func checkFirstAddress(of own: String) throws(StartFailure) {
        try checkInitialPeers(of: own)
        guard let advertise, let listed = initialCluster.first(where: { $0.name == own }), advertise != listed.address else { return }
        throw .usage("--advertise says \(advertise), but --initial-cluster has '\(own)' at \(listed.address)")
    }

    static func isName(_ name: String) -> Bool {
        (1...Configuration.maxNameBytes).contains(name.utf8.count)
            && name.utf8.allSatisfy { byte in
                (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
                    || (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte)
                    || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                    || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_") || byte == UInt8(ascii: ".")
            }
    }
}
