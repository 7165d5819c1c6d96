import Base
import Consensus
import Wire

/// What the gateway tells about a member.
public struct MemberReport: Sendable {
    public var status: Wire.Status
    public var counters: Counters
    public var durableIndex: Index = 0
    public var leader: MemberID?
    /// Whether a leader is known: one that hears from no quorum steps down.
    public var hasQuorum: Bool { leader != nil }
    public var isDiskFull = false
    /// Damaged data has yet to be replaced, or lost entries to come again.
    public var isRepairing = false
    public var scrubs = 0
    public var scrubbedBytes = 0
    public var requestsInFlight = 0
    /// How many watch keys here.
    public var watchers = 0
    /// Of the newest snapshot's content; 0 when there is none.
    public var snapshotBytes = 0
    public var electionTimeout = Interval.zero...Interval.zero
    public var heartbeatInterval = Interval.zero
    /// Until the replica next acts by itself: on a follower that nobody writes to, until it campaigns.
    public var deadlineIn = Interval.zero
    public var peers: [Peer] = []
    /// Of all members, whereas the status lists only the wrong clocks. Empty unless this member leads.
    public var clockOffsets: [Wire.ClockOffset] = []
    /// Connections that TLS has refused or ended, by reason.
    public var tlsFailures: [String: UInt64] = [:]
    /// HOST:PORT of this member's gateway.
    public var httpAddress: String?

    public struct Peer: Sendable {
        public var id: MemberID
        public var name: String
        public var address: String
        /// Whether our connection to it stands.
        public var isConnected = false
        /// It runs, but does not take part in the cluster.
        public var isRefused = false
        public var httpAddress: String?
        /// What a leader knows of it; nil on others.
        public var progress: View.Peer?
        public var lastContact: Interval?
        /// Of the last heartbeat that somebody watched.
        public var roundTrip: Interval?
    }

    /// Since the process started. Of clients' requests of either kind, each counts at the member that was asked.
    public struct Counters: Sendable {
        /// How often the disk was found damaged, or to have lost entries.
        public var damages = 0
        public var reads: UInt64 = 0
        public var writes: UInt64 = 0
        public var results = RequestResults()
        public var leaderChanges: UInt64 = 0
        /// Requests that were refused because of their callers.
        public var unauthenticated: UInt64 = 0
        public var denied: UInt64 = 0
        public var overQuota: UInt64 = 0
    }
}
