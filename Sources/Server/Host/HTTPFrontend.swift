import Base
import EventLoop
import GRPC

/// What a running member offers to its APIs.
public struct Services {
    public let store: Store
    public let methods: Methods
    public let telemetry: Telemetry
    /// Only with `--enable-faults`.
    public let faults: Faults?
}

/// Serves HTTP for a member. Every call is made on the member's loop.
public protocol HTTPFrontend: AnyObject, Sendable {
    /// Starts to take the server's HTTP clients, and to listen at `options.http`. Returns that listener's port.
    /// Probes are answered from here on.
    func attach(to server: GRPCServer, options: MemberOptions) throws(NetworkError) -> UInt16?
    /// The start begins or ends a repair of the data directory.
    func note(isRepairing: Bool)
    /// Until `serve`, probes take their reasons from `progress`.
    func follow(_ progress: StartProgress, _ hold: StartHold)
    func serve(_ services: Services)
    /// Whether a client has given up a request since the last turn.
    func takeAbandoned() -> Bool
    /// Answers what is in flight, fails the rest after `grace`, and closes.
    func shutdown(grace: Interval, completion: @escaping () -> Void)
}
