@_spi(Sabotage) import Base
import Consensus
import Storage

/// Slows writers that outrun a member which is catching up from a snapshot. Otherwise each snapshot would be outdated when it arrives,
/// and the cluster would never regain its redundancy (docs/internals/decisions/storage.md).
struct CatchUpPace: ~Copyable {
    /// A member that was sent a snapshot and has not caught up since.
    private struct Recipient {
        enum State {
            case unaided
            /// The leader has finished another snapshot meanwhile.
            case aided
            /// It is too slow even for paced writers, so they no longer wait for it.
            case abandoned
        }

        let id: MemberID
        var state = State.unaided
        /// As for a newcomer, a short round means that it has caught up (dissertation 4.2.1).
        var round: (target: Index, began: Instant)
        var lastDelivery: Instant
    }

    private var recipients: [Recipient] = []
    /// No write is proposed before this instant.
    private(set) var writableAt = Instant.zero

    /// The last entry that the log may drop without outdating a snapshot that is being sent or was sent. Call it before each cut.
    mutating func retain(upTo bytes: Int, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) -> Index? {
        guard core.limits.sabotage != .snapshotOutrun, core.limits.sabotage != .logNotKept else { return nil }
        var limit: Index?
        for place in recipients.indices where recipients[place].state != .abandoned {
            let id = recipients[place].id
            guard let last = core.raft.compactionLimit(for: id, allowing: core.restartTime) else { continue }
            let fits = core.storage.logBytes(from: last.next) < bytes
            if fits { limit = min(limit ?? last, last) }
            if recipients[place].state == .unaided {
                recipients[place].state = .aided
                if core.isWatched { effects.events.append(.pacingWrites(for: id)) }
            } else if !fits {
                recipients[place].state = .abandoned
                if core.isWatched { effects.events.append(.tooSlowToCatchUp(id)) }
            }
        }
        return limit
    }

    /// Before Raft's step.
    mutating func noteProposals(_ core: borrowing ReplicaCore) {
        guard !recipients.isEmpty else { return }
        guard recipients.contains(where: { $0.state == .aided && core.now - $0.lastDelivery < core.limits.deliveryPatience }) else {
            return writableAt = .zero
        }
        // Unused allowance is kept for a moment, so that writers below the pace never wait.
        let earliest = core.now.earlier(by: core.limits.pacedBurst)
        writableAt = max(writableAt, earliest) + time(for: core.input.proposals.reduce(0) { $0 + $1.data.count }, core)
    }

    /// Writers get one more byte for every two that the member takes.
    mutating func noteDelivery(of bytes: Int, to member: MemberID, _ core: borrowing ReplicaCore) {
        guard bytes > 0, let place = recipients.firstIndex(where: { $0.id == member }), recipients[place].state == .aided else { return }
        recipients[place].lastDelivery = core.now
        let earned = time(for: bytes / 2 / recipients.count { $0.state == .aided }, core)
        writableAt = writableAt.earlier(by: earned)
    }

    /// After Raft's step.
    mutating func follow(_ core: borrowing ReplicaCore) {
        for send in core.raftEffects.snapshots where !recipients.contains(where: { $0.id == send.to }) {
            recipients.append(Recipient(id: send.to, round: (core.raft.lastIndex, core.now), lastDelivery: core.now))
        }
        guard !recipients.isEmpty else { return }
        for message in core.raftEffects.sendNow {
            guard case .appendEntries(let append) = message.body else { continue }
            noteDelivery(of: append.entries.reduce(0) { $0 + $1.data.count }, to: message.to, core)
        }
        for place in recipients.indices.reversed() {
            let (match, round) = (core.raft.matchIndex(of: recipients[place].id), recipients[place].round)
            guard match ?? round.target >= round.target else { continue }
            recipients[place].round = (core.raft.lastIndex, core.now)
            if match == nil || core.now - round.began <= core.raft.parameters.electionTimeout.lowerBound { recipients.remove(at: place) }
        }
        if recipients.isEmpty { writableAt = .zero }
    }

    private func time(for bytes: Int, _ core: borrowing ReplicaCore) -> Interval {
        Interval(nanoseconds: UInt64(bytes * 1_000_000_000 / core.limits.pacedBytesPerSecond))
    }
}

extension Instant {
    func earlier(by interval: Interval) -> Instant {
        Instant(nanoseconds: nanoseconds - min(nanoseconds, interval.nanoseconds))
    }
}
