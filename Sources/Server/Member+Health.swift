import Replica
import Node
import Base
import Consensus
import EventLoop
import GRPC
import Logging

// The health service (proto/grpc/health/v1/health.proto) and the gateway's /readyz give the same answer.
extension Member {
    /// Whether clients should be sent here: not to a member that knows no leader, cannot connect to it, or lacks entries.
    public var isReady: Bool { whyNotReady == nil }

    public var whyNotReady: String? {
        if node.replica.hasLostEntries { return "this member lost entries that it had acknowledged, and waits for them" }
        if node.replica.isLeftBehind { return "this member's disk is full, and the others have gone on" }
        if node.replica.lagsByHungDisk { return Self.hungDisk }
        if input.turns[0].uncallable != nil { return "this member hears its leader, but cannot connect to it" }
        if node.replica.leader == nil { return "no leader is known" }
        if node.replica.isWarmingUp { return "this member has not caught up since it started" }
        // A leader stays ready. Otherwise all members could be unready at once.
        if node.replica.hasBacklog, node.replica.role != .leader { return "this member is over a second behind in applying its log" }
        return node.replica.isStalled ? "this member is behind its leader, and waits for entries or a snapshot" : nil
    }

    private static let hungDisk = "this member's disk finishes no write, and the others have gone on"

    /// An election takes a few hundred ms, and no other member serves meanwhile: that is no reason to turn clients away.
    private static let electionPatience = Interval.seconds(1)

    /// A timer, because a member that is cut off hears of nothing that could prompt it to look.
    func watchHealth() {
        setHealth(.notServing)
        var isServing = false
        var lastReady: Instant?
        healthTimer = EventLoop.Timer(loop) { [unowned self] in
            for listing in listings.values { listing.endIfCostly(self) }
            unreadRanges.removeAll { [written = node.replica.bytesWritten] in !$0.count(written: written) }
            let now = loop.now
            if isReady { lastReady = now }
            let serves = lastReady.map { now - $0 < Self.electionPatience } ?? false
            guard serves != isServing else { return }
            isServing = serves
            if !serves, node.replica.lagsByHungDisk { log.warning("\(Self.hungDisk): check the device") }
            setHealth(serves ? .serving : .notServing)
        }
        healthTimer.start(after: .zero, repeating: .milliseconds(250))
    }

    func setHealth(_ serving: HealthService.Serving) {
        for service in ["", "swiftwater.v1.KV", "swiftwater.v1.Lease", "swiftwater.v1.Cluster"] { health.set(service, serving) }
    }
}
