import Admission
import Base
import DequeModule
import EventLoop
import Keyspace
import Server
import Watch
import Wire

/// Carries out the requests of one `EtcdWatchStream`, in order.
///
/// As in etcd, a watch starts at the revision that this member has when its request arrives, so the leader is not normally asked.
final class EtcdWatchRequests {
    private struct Pending {
        let request: Wire.Etcd.WatchRequest
        /// Nil if this member did not know the current revision well enough.
        var revision: UInt64?
        /// The leader has been asked since it arrived.
        var isConfirmed = false
        /// It has waited for the answer to an earlier progress request.
        var hasYielded = false
    }

    /// A new watch may need many permissions. The other requests then wait for another turn.
    private static let timePerTurn = Interval.milliseconds(2)

    private let call: Call
    private var pending = Deque<Pending>()
    /// What they have taken since there were none.
    private var bytes = 0
    /// `obey` is scheduled, or waits for the leader or a rate.
    private var isScheduled = false
    /// Progress requests share their reads: one is in flight, and another may have to follow it.
    private var progressReads = 0

    private var store: Store { call.store }

    init(_ call: Call) { self.call = call }

    var isEmpty: Bool { pending.isEmpty }

    func take(_ request: Wire.Etcd.WatchRequest, bytes size: Int, for stream: EtcdWatchStream) {
        pending.append(Pending(request: request, revision: store.watchStart))
        let held = size + 2 * MemoryLayout<Pending>.stride
        bytes += held
        call.exchange.countUnsent(held)
        call.exchange.holdInput()
        if !exchange(&isScheduled, with: true) { obeyLater(for: stream) }
    }

    private func obeyLater(for stream: EtcdWatchStream) { call.postpone { self.obey(for: stream) } }

    private func obey(for stream: EtcdWatchStream) {
        let end = store.loop.now + Self.timePerTurn
        while !call.isClosed, let next = pending.first {
            guard let revision = next.revision else { return confirm(for: stream) }
            switch next.request {
            case .create(let wanted):
                // The permission may be newer than what this member has applied.
                if !next.isConfirmed, let keys = wanted.keys, !store.gate.plainlyGrants(.read(keys), to: call) {
                    return confirm(for: stream)
                }
                if !next.hasYielded, answersProgress(before: wanted, at: revision, on: stream) {
                    pending[0].hasYielded = true
                    // The store answers in its next turn, which comes before this timer.
                    return OneShot(store.loop).start(after: .milliseconds(1)) { self.obeyLater(for: stream) }
                }
                if wanted.from > 0, let delay = store.gate.delay(ofResumingOn: call) {
                    return OneShot(store.loop).start(after: min(delay, .seconds(1))) { self.obeyLater(for: stream) }
                }
                stream.create(wanted, at: revision)
            case .cancel(let id): if let watch = stream.watches[id] { stream.cancel(watch, at: max(revision, store.revision)) }
            case .progress: askProgress(for: stream)
            case .unknown: break
            }
            pending.removeFirst()
            if !pending.isEmpty, store.loop.now >= end { return obeyLater(for: stream) }
        }
        call.exchange.countUnsent(-exchange(&bytes, with: 0))
        pending = []
        isScheduled = false
        stream.advance()
    }

    /// One read serves all requests that have arrived so far.
    private func confirm(for stream: EtcdWatchStream) {
        store.latestRevision(call) { [self, count = pending.count] revision in
            for place in 0..<count {
                pending[place].revision = pending[place].revision ?? revision
                pending[place].isConfirmed = true
            }
            obeyLater(for: stream)
        }
    }

    /// The watch must not wait for the leader, so this answer has the member's own revision, as all of etcd's have.
    private func answersProgress(before wanted: Wire.Etcd.WatchCreation, at revision: UInt64, on stream: EtcdWatchStream) -> Bool {
        stream.state.mustAnswer(before: UInt64(clamping: wanted.from), present: revision, earliest: store.earliestChange)
            && stream.askProgress(present: store.revision)
    }

    /// The answer covers every write that was acknowledged before the request, which Kubernetes' consistent lists rely on.
    private func askProgress(for stream: EtcdWatchStream) {
        progressReads = min(progressReads + 1, 2)
        stream.state.isReadingRevision = true
        if progressReads == 1 { readForProgress(for: stream) }
    }

    private func readForProgress(for stream: EtcdWatchStream) {
        store.latestRevision(call) { [self] revision in
            // After this turn's news, which may answer an earlier request.
            call.postpone { [self] in
                guard !call.isClosed else { return }
                stream.askProgress(present: revision)
                progressReads -= 1
                stream.state.isReadingRevision = progressReads > 0
                if progressReads > 0 { readForProgress(for: stream) }
            }
        }
    }
}
