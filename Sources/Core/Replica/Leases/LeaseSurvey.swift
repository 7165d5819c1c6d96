import Base
import Consensus
import Keyspace

/// Looks for inherited leases that have been silent for longer than a live holder would leave them.
///
/// One short term cannot tell, so each leader passes the silences on to its followers, outside the log. These hints only decide which
/// leases get a checkpoint. The time in a checkpoint is always the leader's own.
struct LeaseSurvey {
    private static let leasesPerTurn = 1_500

    private let start: Instant
    private var earlierSilences: [UInt64: Interval] = [:]
    private(set) var deadline = Instant.never
    private var lastSeen: UInt64 = 0
    private var hasFoundAny = false
    /// Those that are not silent for long enough yet, and by how much.
    private var waiting: [(lease: SilentLease, missing: UInt64)] = []

    /// For a leader that has inherited no lease.
    init() { start = .zero }

    init(start: Instant, hints: [SilentLease]) {
        (self.start, deadline) = (start, start + Self.pause(afterTenure: .zero))
        earlierSilences = Dictionary(hints.map { ($0.id, $0.silence) }, uniquingKeysWith: min)
    }

    /// A change of leader loses at most this much of a lease's time. It grows, so that a long term adds few entries.
    static func pause(afterTenure tenure: Interval) -> Interval { max(.milliseconds(500), tenure / 16) }

    /// Returns the next leases that need a checkpoint, and at the end of a pass the hints about the others.
    mutating func step(_ deadlines: borrowing LeaseDeadlines, _ core: borrowing ReplicaCore) -> (silent: [Lease], hints: [SilentLease]?) {
        var (silent, looks, isCutShort) = ([Lease](), 0, false)
        let (tenure, timeIfHeld) = (core.now - start, core.keyspace.timeToLiveIfHeld)
        core.keyspace.forEachLease(after: lastSeen) { id, ttlMs in
            (lastSeen, looks) = (id, looks + 1)
            if deadlines.isUnrenewed(id, ttlMs), core.keyspace.checkpoint(ofLease: id) == nil, timeIfHeld(id) == nil {
                hasFoundAny = true
                // Clients renew after a third or a half of the time.
                let (silence, limit) = (tenure + (earlierSilences[id] ?? .zero), Interval.milliseconds(ttlMs) / 10 * 7)
                if silence >= limit {
                    silent.append(Lease(id: id, leftMs: (start + .milliseconds(ttlMs) - core.now).milliseconds))
                } else {
                    waiting.append((SilentLease(id: id, silence: silence), limit.nanoseconds - silence.nanoseconds))
                }
            }
            isCutShort = looks == Self.leasesPerTurn || silent.count == LeaseCheckpoint.most
            return !isCutShort
        }
        if waiting.count > SilentLease.most { waiting = Array(waiting.sorted { $0.missing < $1.missing }.prefix(SilentLease.most)) }
        guard !isCutShort else {
            deadline = core.now + .milliseconds(10)
            return (silent, nil)
        }
        deadline = hasFoundAny ? core.now + Self.pause(afterTenure: tenure) : .never
        (lastSeen, hasFoundAny) = (0, false)
        return (silent, exchange(&waiting, with: []).map(\.lease))
    }
}
