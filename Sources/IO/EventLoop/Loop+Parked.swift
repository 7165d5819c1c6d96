import CUV
import DequeModule

// The kernel reports a socket in every turn until it is read, and libuv polls up to 48 times in a turn while over a thousand are reported.
// With thousands waiting, a turn would do little else. So only some hundred wait in `ReadBudget`; the others are not polled until then.
extension Loop {
    private static let mostPolledInVain = 512

    /// Whether a connection that has no place in `readBudget` must be parked.
    var isCrowded: Bool { !parked.isEmpty || readBudget.count >= Self.mostPolledInVain }

    /// By how much to divide what one read may cost. It grows with the connections that wait, so that a round through all of them stays short.
    public var crowding: Int { max(1, (readBudget.count + parked.count + postponed.laneCount) / 32) }

    /// Between two turns: when all that had a place are read, the connections that were parked first get one.
    func unpark() {
        guard !parked.isEmpty, readBudget.count == 0 else { return }
        while readBudget.count < Self.mostPolledInVain, let connection = parked.popFirst() {
            connection.isParked = false
            guard connection.isUsable, connection.isReading else { continue }
            connection.startPolling()
            readBudget.keep(&connection.place)
        }
    }
}

extension TCPConnection {
    func park() {
        uv_read_stop(stream)
        loop.parked.append(self)
        isParked = true
    }
}
