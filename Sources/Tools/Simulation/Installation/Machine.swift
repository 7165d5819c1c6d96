import Base
import Consensus
import Node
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
    var port: UInt16 = 1
    var disk = SimulatedDisk()
    /// Its flags: the other members, and a token if it may found a cluster.
    var others: [Founder] = []
    var token: String?
    var forcesNewCluster = false
    /// Its service manager restarts it after a crash.
    var isEnabled = false

    /// Counts the ends of its process.
    private(set) var incarnation = 0
    var search: (rendezvous: any ClusterSearch, disk: Recovered)?
    var process: SimulatedMember.Process?
    var input = NodeInput()
    var links: [Link] = []
    /// Snapshot pieces that it has not answered.
    var pieces = Slots<(sender: Int, incarnation: Int, transfer: UInt64)>()
    var turnAt = Instant.never
    /// The most that this disk has held.
    var durableIndex: Index = 0
    var appliedIndex: Index = 0
    /// It talks only to machines on the same side.
    var side: UInt64 = 0
    /// It cannot dial the others, or they cannot dial it. Connections that the other side makes work both ways.
    var oneWay: OneWay?
    enum OneWay { case dialsNobody, acceptsNobody }
    /// The peers whose connections its node has heard of.
    var returnPaths: [MemberID] = []
    /// A disk that failed to mount, and may return.
    var lostDisk: (disk: SimulatedDisk, durableIndex: Index)?

    init(_ number: Int) { self.number = number }

    var name: String { "n\(number)" }
    var isUp: Bool { process != nil || search != nil }
    var url: String { "http://\(name):\(port)" }
    var listing: Founder { Founder(NamedAddress(name: name, address: HostPort(host: name, port: port)), peerURLs: [url]) }
    /// They change with every other start.
    var clientURLs: [String] { ["http://\(name):\(1_000 + incarnation / 2)"] }

    func hello(to peer: MemberID) -> Hello? { process?.node.hello(to: peer) ?? search?.rendezvous.hello(to: peer) }

    func end() {
        incarnation += 1
        (search, process, links, turnAt) = (nil, nil, [], .never)
        input = NodeInput()
        pieces = Slots()
        returnPaths = []
    }

    func stop() {
        isEnabled = false
        end()
    }

    func wipe() {
        stop()
        (disk, durableIndex) = (SimulatedDisk(), 0)
    }
}
