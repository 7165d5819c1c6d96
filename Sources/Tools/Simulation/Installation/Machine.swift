import Archive
import Base
import Consensus
import Node
import Replica
import Start
import Storage

/// One host of an `Installation`. Its name outlasts its disks, and each new disk has a new member id.
final class Machine {
    /// A connection that the node has asked for.
    struct Link {
        let peer: MemberID
        let endpoint: String
        let isReturnPath: Bool
        /// Who is at the other end, while it is connected.
        var end: (machine: Int, incarnation: Int)?
    }

    let number: Int
    let name: String
    /// A namespace, which is part of its host name.
    var site = "" { didSet { relist() } }
    var port: UInt16 = 1 { didSet { relist() } }
    private(set) var listing: Founder
    var volume = Volume()
    /// Its flags: the other members, and a token if it may found a cluster.
    var others: [Founder] = []
    var token: String?
    var force: StartSettings.Force?
    /// Replaces the mode that the installation gives its machines.
    var mode: BootstrapMode?
    /// It is stopped just after it has answered a leader that is about to admit it.
    var stopsAsApplicant = false
    /// Its service manager restarts it after a crash.
    var isEnabled = false

    /// Counts the ends of its process.
    private(set) var incarnation = 0
    var start: Start?
    /// The flags that its process has.
    var othersAtStart: [Founder] = []
    var forceAtStart: StartSettings.Force?
    var startedAt = Instant.zero
    /// What the start's last work has left, and the node that waits for its verdict.
    var recovered: Recovered?
    var loaded: SimulatedMember.Process?
    var loadedAt = Instant.zero
    var archiving: (archiver: Archiver, times: AppliedTimes)?
    /// Who waits for the node's answers.
    var waiters = Slots<(Answer) -> Void>()
    var process: SimulatedMember.Process?
    var input = NodeInput()
    var links: [Link] = []
    var surveyors = Slots<(Fetched) -> Void>()
    /// Snapshot pieces that it has not answered.
    var pieces = Slots<(sender: Int, incarnation: Int, transfer: UInt64)>()
    var turnAt = Instant.never
    var appliedIndex: Index = 0
    /// It talks only to machines on the same side.
    var side: UInt64 = 0
    /// Machines with different secrets never connect.
    var peerSecret = 0
    /// Until then, the others cannot resolve its name.
    var resolvesAt = Instant.zero
    var skewMs: UInt64 = 0
    /// Its peers hear nothing of its `StartRecord`, as from an earlier version.
    var seemsOld = false
    /// It cannot dial the others, or they cannot dial it. Connections that the other side makes work both ways.
    var oneWay: OneWay?
    enum OneWay { case dialsNobody, acceptsNobody }
    /// The peers whose connections its node has heard of.
    var returnPaths: [MemberID] = []
    /// A disk that failed to mount, and may return.
    var lostDisk: Volume?

    init(_ number: Int, name: String) {
        (self.number, self.name, listing) = (number, name, Founder(NamedAddress(name: name, address: HostPort(host: name, port: 1))))
        relist()
    }

    private func relist() {
        let address = HostPort(host: name + site, port: port)
        listing = Founder(NamedAddress(name: name, address: address), peerURLs: ["http://\(address)"])
    }

    var isUp: Bool { start != nil }
    var url: String { listing.endpoint }
    var disk: SimulatedDisk { volume.disk }
    var durableIndex: Index { volume.durableIndex }
    var isLeader: Bool { process?.node.replica.role == .leader }
    /// They change with every other start.
    var clientURLs: [String] { ["http://\(name):\(1_000 + incarnation / 2)"] }

    func hello(to peer: MemberID) -> Hello? {
        var hello = process?.node.hello(to: peer) ?? start?.hello(to: peer)
        if seemsOld { hello?.features.removeAll { $0.hasPrefix("record=") || $0 == "waking" } }
        return hello
    }

    func end() {
        incarnation += 1
        (start, recovered, loaded, archiving) = (nil, nil, nil, nil)
        (process, links, turnAt, waiters) = (nil, [], .never, Slots())
        input = NodeInput()
        (pieces, surveyors) = (Slots(), Slots())
        returnPaths = []
    }

    func stop() {
        isEnabled = false
        end()
    }

    func wipe() {
        stop()
        volume = Volume()
    }
}
