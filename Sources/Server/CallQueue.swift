import Base
import DequeModule
import GRPC
import Keyspace
import Replica

/// Lets a few costly calls run at a time. Parties take turns, and so do the connections of a party: a client that asks for much mostly
/// waits for itself. Nothing is done for a call that ended while it waited.
///
/// Confined to the member's loop.
final class CallQueue {
    /// A user; without authentication, a host.
    enum Party: Hashable {
        case user(Caller)
        case host(Substring)
    }

    struct Client {
        let party: Party
        /// HOST:PORT.
        let connection: String
    }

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
        let client: Client
        /// Nil once the call has ended: it holds the request.
        var work: (() -> Void)?

        init(_ ticket: Ticket, of client: Client) { (self.ticket, self.client) = (ticket, client) }
    }

    /// One more is refused. Their connections may all close in one turn, and each call then takes up to 15 µs.
    private static let mostWaiting = 10_000

    /// Below zero when the last call took more than were left.
    private var freePlaces: Int
    /// Invariant: each party with a line stands once in `turns`. A line may be empty.
    private var lines: [Party: FairLine<String, Waiting>] = [:]
    private var turns = Deque<Party>()
    private var count = 0
    /// The calls of a session keep their order: all wait in the line of the connection that brought the first.
    private var sessions: [Session: (client: Client, waiting: Int)] = [:]

    init(places: Int) { freePlaces = places }

    func holdsCall(of session: Session?) -> Bool { !sessions.isEmpty && session.flatMap { sessions[$0] } != nil }

    /// Calls `dropped` or `work`. `work` must lead to a `leave`, in a later turn.
    func enter(
        _ call: ServerCall, of client: Client, with ticket: Ticket = Ticket(), refusal: Failure = .tooManyWaiting,
        dropped: @escaping () -> Void = {}, work: @escaping () -> Void
    ) {
        if !call.mayTakePlace(taken: count, of: Self.mostWaiting) { call.fail(Dismissal(failure: refusal)) }
        guard !call.isClosed else { return dropped() }
        call.countRequest()
        let (waiting, onCancel) = (makeWaiting(ticket, of: client), call.onCancel)
        waiting.work = {
            call.onCancel = onCancel
            work()
        }
        call.onCancel = { [self] in
            remove(waiting)
            dropped()
            onCancel?()
        }
        append(waiting)
    }

    /// Queues a request of the gateway, which bounds its requests itself.
    func enter(_ call: LocalCall, of client: Client, with ticket: Ticket = Ticket(), work: @escaping () -> Void) {
        let waiting = makeWaiting(ticket, of: client)
        waiting.work = work
        call.onAnswer = { [self] in remove(waiting) }
        append(waiting)
    }

    func leave(places: Int = 1) {
        freePlaces += places
        admit()
    }

    private func makeWaiting(_ ticket: Ticket, of client: Client) -> Waiting {
        Waiting(ticket, of: ticket.session.flatMap { sessions[$0]?.client } ?? client)
    }

    private func append(_ waiting: Waiting) {
        let client = waiting.client
        if let session = waiting.ticket.session { sessions[session, default: (client, 0)].waiting += 1 }
        if lines[client.party] == nil { turns.append(client.party) }
        lines[client.party, default: FairLine()].append(waiting, of: client.connection)
        count += 1
        admit()
    }

    private func remove(_ waiting: Waiting) {
        waiting.work = nil
        if lines[waiting.client.party]?.remove(waiting.id) != nil { forget(waiting) }
    }

    private func forget(_ waiting: Waiting) {
        count -= 1
        guard let session = waiting.ticket.session, let (client, left) = sessions[session] else { return }
        sessions[session] = left == 1 ? nil : (client, left - 1)
    }

    private func admit() {
        while freePlaces > 0, let party = turns.popFirst() {
            guard let next = lines[party]?.popFirst() else {
                lines[party] = nil
                continue
            }
            turns.append(party)
            forget(next)
            freePlaces -= next.ticket.places
            next.work.take()?()
        }
    }
}
