import Base
import GRPC
import Keyspace
import Node
import Replica
import Watch

extension Store {
    /// Serves a call that carries one watch, until the call ends. Nothing is kept for a slow client: it reads on from the history.
    ///
    /// `from`: the first revision whose changes are wanted; 0: those from now on. `began` runs once the caller's right is checked.
    public func watch(
        _ call: Call, _ request: WatchRequest, from: UInt64, began: @escaping () -> Void = {}, send: @escaping (SharedNews) -> Void
    ) {
        guard !isStopping else { return call.fail(.stopping) }
        call.visit?.note("watch \(request.keys.brief)")
        let listener = WatchCall(call, request, send)
        do { listener.id = try watches.add(listener, to: request.keys, for: call.flow) } catch { return call.fail(error) }
        call.exchange.countAsIdle()
        call.countAsLongLived()
        call.exchange.onWritable = { [watches, id = listener.id] in watches.tell(.ready(id)) }
        call.whenEnded { [watches, id = listener.id] in watches.remove(id) }

        func begin(from revision: UInt64) {
            // Before it reads the history: the time of that would tell how much has changed.
            gate.check(.read(request.keys), of: call) { [watches] in
                watches.begin(listener.id, request, from: revision, as: call.caller)
                if !call.isClosed { began() }
            }
        }
        func start() { if from == 0 { presentRevision(call) { begin(from: $0 + 1) } } else { begin(from: from) } }
        // The cluster may be new, or this member may be replaying its log.
        if featureLevel < .history { latestRevision(call) { _ in start() } } else { start() }
    }
}

private final class WatchCall: WatchListener {
    private let call: Call
    private let request: WatchRequest
    private let send: (SharedNews) -> Void
    var id = WatchID(0)
    /// The client has only a part of a revision. The history cannot resume there.
    private var isWithinRevision = false
    private var isPaused = false

    init(_ call: Call, _ request: WatchRequest, _ send: @escaping (SharedNews) -> Void) {
        (self.call, self.request, self.send) = (call, request, send)
    }

    func hear(_ shared: SharedNews) {
        guard !isPaused else { return }
        if case .forbidden(let refusal) = shared.news.ending { return end(refusal.failure) }
        let changes = shared.news.changes
        if let last = changes.last {
            guard isWithinRevision || call.exchange.hasRoom(forBytes: changes.reduce(0) { $0 + $1.size }) else {
                return pause(at: changes[0].revision)
            }
            isWithinRevision = last.revision > shared.news.revision
        }
        send(shared)
        switch shared.news.ending {
        case .compacted(let earliest):
            end(
                Failure(
                    .outOfRange, "revision \(shared.news.revision + 1) is compacted: read the keys again, then watch from \(earliest + 1)"))
        case .leaderless:
            end(Failure(.unavailable, "this member has lost contact with the leader, or its disk is lagging: resume on another member"))
        case .forbidden, nil: waitForRoom()
        }
    }

    func end(_ failure: Failure) { call.finish(Status(failure), trailers: .notApplied) }

    private func pause(at revision: UInt64) {
        isPaused = true
        call.store.watches.tell(.end(id))
        call.exchange.whenRoom { [self] in
            isPaused = false
            call.store.watches.begin(id, request, from: revision, as: call.caller)
        }
    }

    private func waitForRoom() {
        let isWritable = call.exchange.isWritable
        guard !isWritable || !call.exchange.hasRoom else { return }
        call.store.watches.tell(.busy(id))
        // Other responses have filled its connection.
        if isWritable { call.exchange.whenRoom { [self] in call.store.watches.tell(.ready(id)) } }
    }
}
