import GRPC
import Keyspace
import Replica

/// Lets a few costly calls run at a time. Connections take turns, so a client that asks for much mostly waits for itself, and nothing
/// is done for a call that ended while it waited.
///
/// Confined to the member's loop.
final class CallQueue {
    private final class Waiting: Identifiable, @unchecked Sendable {
        let places: Int
        /// Nil once the call has ended: it holds the request.
        var work: (() -> Void)?

        init(places: Int) { self.places = places }
    }

    /// One more is refused. Their connections may all close in one turn, and each call then takes up to 15 µs.
    private static let mostWaiting = 10_000

    /// Below zero when the last call took more than were left.
    private var freePlaces: Int
    private var line = FairLine<Waiting>()

    init(places: Int) { freePlaces = places }

    var isEmpty: Bool { line.isEmpty }

    func holdsCall(of client: String) -> Bool { line.hasElements(of: client) }

    /// Calls `dropped` or `work`. `work` must lead to a `leave`, in a later turn. A call without places only keeps its order.
    /// `client`: whose turn the call takes, if not its connection's.
    func enter(
        _ call: ServerCall, of client: String? = nil, places: Int = 1, refusal: Failure = .tooManyWaiting,
        dropped: @escaping () -> Void = {}, work: @escaping () -> Void
    ) {
        if !call.mayTakePlace(taken: line.count, of: Self.mostWaiting) { call.fail(Dismissal(failure: refusal)) }
        guard !call.isClosed else { return dropped() }
        call.countRequest()
        let (waiting, onCancel) = (Waiting(places: places), call.onCancel)
        waiting.work = {
            call.onCancel = onCancel
            work()
        }
        call.onCancel = { [self] in
            remove(waiting)
            dropped()
            onCancel?()
        }
        line.append(waiting, of: client ?? call.visit?.peer ?? call.peerAddress)
        admit()
    }

    /// The same for the gateway, which bounds its requests itself.
    func enter(_ call: LocalCall, of client: String, places: Int, work: @escaping () -> Void) {
        let waiting = Waiting(places: places)
        waiting.work = work
        call.onAnswer = { [self] in remove(waiting) }
        line.append(waiting, of: client)
        admit()
    }

    func leave(places: Int = 1) {
        freePlaces += places
        admit()
    }

    private func remove(_ waiting: Waiting) {
        waiting.work = nil
        _ = line.remove(waiting.id)
    }

    private func admit() {
        while freePlaces > 0, let next = line.popFirst(), let work = next.work.take() {
            freePlaces -= next.places
            work()
        }
    }
}
