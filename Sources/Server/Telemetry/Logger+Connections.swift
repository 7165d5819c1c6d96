import GRPC
import Logging

extension Logger {
    /// The address is a field, so that `LogRepeats` knows a client that fails again and again.
    package func note(_ event: ConnectionEvent) {
        switch event.kind {
        case .opened, .closed: debug("\(event)")
        case .dropped(let reason) where event.unfinishedAt ?? .shared != .shared:
            let audience = event.unfinishedAt == .peer ? "peer" : "client"
            warning("rejected connection on \(audience) endpoint: \(reason)", metadata: ["peer": "\(event.peer)"])
        case .dropped(let reason): warning("a connection was dropped: \(reason)", metadata: ["peer": "\(event.peer)"])
        case .refused(let reason): warning("a connection was refused: \(reason)", metadata: ["peer": "\(event.peer)"])
        case .connectFailed: warning("\(event)")
        }
    }
}
