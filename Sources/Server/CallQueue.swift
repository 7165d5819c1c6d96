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
        /// Asked when the call's turn has come: the store may have grown while it waited.
        var places: () -> Int = { 1 }
        var session: Session?
    }

    private final class Waiting: Identifiable, @unchecked Sendable {
        let session: Session?
        let client: Client
        /// Takes the call's places and starts it. Nil once the call has ended: it holds the request.
        var start: (() -> Void)?

        init(_ session: Session?, of client: Client) { (self.session, self.client) = (session, client) }
    }

    /// One more is refused. Their connections may all close in one turn, and each call then takes up to 15 µs.
    private static let mostWaiting = 10_000
    /// A party with fewer calls may exceed `mostWaiting` by half, so one party cannot keep the others out.
    private static let fewWaiting = 100

    /// Below zero when the last call took more than were left.
    private var freePlaces: Int
    /// A turn lasts until it has taken so many places. Otherwise a party would get one cheap call for each costly call of another.
    private let placesPerTurn: Int
    private var placesInTurn = 0
    /// Invariant: each party with a line stands once in `turns`. A line may be empty.
    private var lines: [Party: FairLine<String, Waiting>] = [:]
    private var turns = Deque<Party>()
    private var count = 0
    private(set) var isClosed = false
    /// The calls of a session keep their order: all wait in the line of the connection that brought the first.
    private var sessions: [Session: (client: Client, waiting: Int)] = [:]

    init(places: Int, placesPerTurn: Int = 1) { (freePlaces, self.placesPerTurn) = (places, placesPerTurn) }

    func holdsCall(of session: Session?) -> Bool { !sessions.isEmpty && session.flatMap { sessions[$0] } != nil }

    /// Calls `dropped` or `work`. `work` must lead to a `leave` of its places, in a later turn.
    func enter(
        _ call: ServerCall, of client: @autoclosure () -> Client, with ticket: Ticket = Ticket(), refusal: Failure = .tooManyWaiting,
        dropped: @escaping () -> Void = {}, work: @escaping (_ places: Int) -> Void
    ) {
        // Standing in a line takes as much processor time as a small transaction.
        if count == 0, freePlaces > 0, !call.isClosed {
            let places = ticket.places()
            freePlaces -= places
            call.countRequest()
            return work(places)
        }
        let client = client()
        let hasFew = lines[client.party]?.count ?? 0 < Self.fewWaiting && count < Self.mostWaiting / 2 * 3
        if !hasFew, !call.mayTakePlace(taken: count, of: Self.mostWaiting) { call.fail(Dismissal(failure: refusal)) }
        guard !call.isClosed else { return dropped() }
        call.countRequest()
        let onCancel = call.onCancel
        let waiting = makeWaiting(ticket, of: client) {
            call.onCancel = onCancel
            work($0)
        }
        call.onCancel = { [self] in
            remove(waiting)
            dropped()
            onCancel?()
        }
        append(waiting)
    }

    /// Queues a request of the gateway, which bounds its requests itself.
    func enter(_ call: LocalCall, of client: Client, with ticket: Ticket = Ticket(), work: @escaping (_ places: Int) -> Void) {
        let waiting = makeWaiting(ticket, of: client, work)
        call.onAnswer = { [self] in remove(waiting) }
        append(waiting)
    }

    func leave(places: Int = 1) {
        freePlaces += places
        admit()
    }

    /// Ends all waiting. Each call's `work` runs at once, and sees `isClosed`.
    func close() {
        isClosed = true
        freePlaces = .max / 2
        admit()
    }

    private func makeWaiting(_ ticket: Ticket, of client: Client, _ work: @escaping (Int) -> Void) -> Waiting {
        let waiting = Waiting(ticket.session, of: ticket.session.flatMap { sessions[$0]?.client } ?? client)
        waiting.start = { [unowned self] in
            let places = ticket.places()
            take(places)
            work(places)
        }
        return waiting
    }

    private func append(_ waiting: Waiting) {
        let client = waiting.client
        if let session = waiting.session { sessions[session, default: (client, 0)].waiting += 1 }
        if lines[client.party] == nil { turns.append(client.party) }
        lines[client.party, default: FairLine()].append(waiting, of: client.connection)
        count += 1
        admit()
    }

    private func remove(_ waiting: Waiting) {
        waiting.start = nil
        if lines[waiting.client.party]?.remove(waiting.id) != nil { forget(waiting) }
    }

    private func forget(_ waiting: Waiting) {
        count -= 1
        guard let session = waiting.session, let (client, left) = sessions[session] else { return }
        sessions[session] = left == 1 ? nil : (client, left - 1)
    }

    private func admit() {
        while freePlaces > 0, let party = turns.first {
            guard let next = lines[party]?.popWithinTurn() else {
                lines[turns.removeFirst()] = nil
                placesInTurn = 0
                continue
            }
            forget(next)
            next.start.take()?()
        }
    }

    /// Gives places to the party whose turn it is.
    private func take(_ places: Int) {
        freePlaces -= places
        placesInTurn += places
        guard placesInTurn >= placesPerTurn, let party = turns.popFirst() else { return }
        placesInTurn = 0
        lines[party]?.endTurn()
        turns.append(party)
    }
}
