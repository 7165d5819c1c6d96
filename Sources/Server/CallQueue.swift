import Base
import GRPC
import Keyspace
import Replica

/// Lets a few costly calls run at a time. Connections take turns, so a client that asks for much mostly waits for itself, and nothing
/// is done for a call that ended while it waited.
///
/// Confined to the member's loop.
final class CallQueue {
    /// A session as a caller names it. Whether it is that caller's is not checked yet.
    struct Session: Hashable {
        let id: UInt64
        let caller: Caller
    }

    /// A call without places only keeps its order within its session.
    struct Ticket {
        var places = 1
        var session: Session?
    }

    private final class Waiting: Identifiable, @unchecked Sendable {
        let ticket: Ticket
        /// Nil once the call has ended: it holds the request.
        var work: (() -> Void)?

        init(_ ticket: Ticket) { self.ticket = ticket }
    }

    /// One more is refused. Their connections may all close in one turn, and each call then takes up to 15 µs.
    private static let mostWaiting = 10_000

    /// Below zero when the last call took more than were left.
    private var freePlaces: Int
    private var line = FairLine<String, Waiting>()
    /// The calls of a session keep their order: all wait in the line of the connection that brought the first.
    private var sessions: [Session: (client: String, waiting: Int)] = [:]

    init(places: Int) { freePlaces = places }

    func holdsCall(of session: Session?) -> Bool { !sessions.isEmpty && session.flatMap { sessions[$0] } != nil }

    /// Calls `dropped` or `work`. `work` must lead to a `leave`, in a later turn.
    func enter(
        _ call: ServerCall, with ticket: Ticket = Ticket(), refusal: Failure = .tooManyWaiting,
        dropped: @escaping () -> Void = {}, work: @escaping () -> Void
    ) {
        if !call.mayTakePlace(taken: line.count, of: Self.mostWaiting) { call.fail(Dismissal(failure: refusal)) }
        guard !call.isClosed else { return dropped() }
        call.countRequest()
        let (waiting, onCancel) = (Waiting(ticket), call.onCancel)
        waiting.work = {
            call.onCancel = onCancel
            work()
        }
        call.onCancel = { [self] in
            remove(waiting)
            dropped()
            onCancel?()
        }
        append(waiting, of: call.visit?.peer ?? call.peerAddress)
    }

    /// Queues a request of the gateway, which bounds its requests itself.
    func enter(_ call: LocalCall, of client: String, with ticket: Ticket = Ticket(), work: @escaping () -> Void) {
        let waiting = Waiting(ticket)
        waiting.work = work
        call.onAnswer = { [self] in remove(waiting) }
        append(waiting, of: client)
    }

    func leave(places: Int = 1) {
        freePlaces += places
        admit()
    }

    private func append(_ waiting: Waiting, of client: String) {
        if let session = waiting.ticket.session { sessions[session, default: (client, 0)].waiting += 1 }
        line.append(waiting, of: waiting.ticket.session.flatMap { sessions[$0]?.client } ?? client)
        admit()
    }

    private func remove(_ waiting: Waiting) {
        waiting.work = nil
        if line.remove(waiting.id) != nil { forget(waiting) }
    }

    private func forget(_ waiting: Waiting) {
        guard let session = waiting.ticket.session, let (client, count) = sessions[session] else { return }
        sessions[session] = count == 1 ? nil : (client, count - 1)
    }

    private func admit() {
        while freePlaces > 0, let next = line.popFirst(), let work = next.work.take() {
            forget(next)
            freePlaces -= next.ticket.places
            work()
        }
    }
}
