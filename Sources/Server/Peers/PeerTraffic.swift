import EventLoop
import GRPC

/// Measurements of the traffic with one peer, over all connections in both directions.
final class PeerTraffic {
    let bytes = ByteMeter()
    var roundTrips = Durations()
    /// Raft messages dropped for lack of a connection, and round-trip checks that failed.
    var sendFailures = 0
}
