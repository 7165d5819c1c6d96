public import Base
public import Consensus
public import LogFormat

/// How a member without a cluster finds one, by exchanging Hellos. The server and the simulator carry the calls.
public protocol ClusterSearch: Sendable {
    var result: Result<Bootstrap.Found, Bootstrap.Refusal>? { get }
    /// An identity that must be on disk before the search goes on.
    var unsaved: Identity? { get }
    mutating func didSave()

    func hello(to peer: MemberID) -> Hello
    /// Which contacts to ask now. Each question is answered by `heard`.
    mutating func questions(now: Instant) -> [Int]
    func contact(_ place: Int) -> (name: String?, endpoint: String)
    /// Returns a complaint for the log, if there is a new one.
    mutating func heard(_ answer: Result<Hello, CallFailure>, from place: Int, now: Instant) -> String?
    mutating func greeted(by hello: Hello)

    /// Whether it must be told, by `inspected`, what is left of earlier clusters.
    func needsInspection(now: Instant) -> Bool
    /// Returns a complaint for the log, if there is a new one.
    mutating func inspected(_ found: AutoBootstrap.EarlierData, now: Instant) -> String?
    var mustRestore: Bool { get }
}

extension ClusterSearch {
    public mutating func greeted(by hello: Hello) {}
    public func needsInspection(now: Instant) -> Bool { false }
    public mutating func inspected(_ found: AutoBootstrap.EarlierData, now: Instant) -> String? { nil }
    public var mustRestore: Bool { false }
}

extension Bootstrap: ClusterSearch {
    public var unsaved: Identity? { nil }
    public func didSave() {}
    public func contact(_ place: Int) -> (name: String?, endpoint: String) { (contacts[place].name, contacts[place].address.description) }
}

extension Bootstrap.Found {
    /// The first configuration is in no log, so a founder takes it from `known`. All others are in the log.
    init(_ blank: Identity, joining cluster: ClusterID, _ known: PlacedConfiguration?) {
        var first = Configuration(members: [])
        if let known, known.index == 0, known.configuration[blank.member] != nil { first = known.configuration }
        let identity = Identity(member: blank.member, name: blank.name, cluster: cluster, configuration: first.encode())
        self.init(cluster: cluster, configuration: first, identity: identity)
    }
}
