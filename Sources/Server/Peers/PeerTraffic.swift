import EventLoop
import GRPC

/// Measurements of the traffic with one peer, over all connections in both directions.
final class PeerTraffic {
    let bytes = ByteMeter()
    var roundTrips = Durations()
    /// Raft messages dropped for lack of a connection, and round-trip checks that failed.
    var sendFailures = 0
    /// Until the first round-trip check, which may come before there was time to connect.
    var isNew = true
}
