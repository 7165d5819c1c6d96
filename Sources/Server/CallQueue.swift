import GRPC
import Replica

/// Lets a few costly calls run at a time. Connections take turns, so a client that asks for much mostly waits for itself, and nothing
/// is done for a call that ended while it waited.
///
/// Confined to the member's loop.
final class CallQueue {
    private final class Waiting: Identifiable, @unchecked Sendable {
        /// Nil once the call has ended: it holds the request.
        var work: (() -> Void)?
    }

    /// One more is refused. Their connections may all close in one turn, and each call then takes up to 15 µs.
    private static let mostWaiting = 10_000

    private var freePlaces: Int
    private var line = FairLine<Waiting>()

    init(places: Int) { freePlaces = places }

    /// Calls one of the two. `work` must lead to a `leave`, in a later turn.
    func enter(_ call: ServerCall, dropped: @escaping () -> Void = {}, work: @escaping () -> Void) {
        if !call.mayTakePlace(taken: line.count, of: Self.mostWaiting) { call.fail(Dismissal(failure: .tooManyWaiting)) }
        guard !call.isClosed else { return dropped() }
        call.countRequest()
        let (waiting, onCancel, client) = (Waiting(), call.onCancel, call.visit?.peer ?? call.peerAddress)
        waiting.work = {
            call.onCancel = onCancel
            work()
        }
        call.onCancel = { [self] in
            waiting.work = nil
            _ = line.remove(waiting.id)
            dropped()
            onCancel?()
        }
        line.append(waiting, of: client)
        admit()
    }

    func leave() {
        freePlaces += 1
        admit()
    }

    private func admit() {
        while freePlaces > 0, let work = line.popFirst()?.work.take() {
            freePlaces -= 1
            work()
        }
    }
}
