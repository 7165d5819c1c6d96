import Base
import GRPC
import Keyspace
import Logging
import Replica
import Wire

// The Fault service (proto/swiftwater/v1/fault.proto). It is there before the member has met its cluster: that, too, can
// be disturbed.
extension Faults {
    public func setLinks(_ links: [Wire.Link]) throws(Failure) {
        try checkPeers(links.map(\.peer))
        for link in links { set(link) }
    }

    public func dropNext(_ drop: Wire.Drop) throws(Failure) {
        if !drop.peer.isEmpty { try checkPeers([drop.peer]) }
        guard add(drop) else { throw .tooManyDrops }
    }

    public func healLinks(_ peers: [String]) throws(Failure) {
        try checkPeers(peers)
        heal(peers)
    }

    public func expireTimer() throws(Failure) {
        if let failure = expireElectionTimer() { throw failure }
        log.warning("fault: forcing an election timeout")
    }

    private func checkPeers(_ names: [String]) throws(Failure) {
        if let name = names.first(where: { !isPeer($0) }) { throw .stranger(name) }
    }

    package func register(on server: GRPCServer) {
        register(Wire.Path.faultSetLinks, on: server, codec.decodeSetLinks, setLinks)
        register(Wire.Path.faultDropNext, on: server, codec.decodeDropNext, dropNext)
        register(Wire.Path.faultHeal, on: server, codec.decodeHeal, healLinks)
        register(Wire.Path.faultListFaults, on: server, codec.decodeListFaults) { _ in }
        server.register(reading: Wire.Path.faultExpireElectionTimer) { [self] call, span throws(Wire.DecodeFailure) in
            try codec.decodeExpireElectionTimer(span)
            do throws(Failure) { try expireTimer() } catch { return call.fail(error) }
            call.reply(codec.encodeExpireElectionTimerResponse())
        }
    }

    /// A call that is answered with the state that it left.
    private func register<Order>(
        _ path: String, on server: GRPCServer, _ decode: @escaping (RawSpan) throws(Wire.DecodeFailure) -> Order,
        _ obey: @escaping (Order) throws(Failure) -> Void
    ) {
        server.register(reading: path) { [self] call, span throws(Wire.DecodeFailure) in
            let order = try decode(span)
            do throws(Failure) { try obey(order) } catch { return call.fail(error) }
            call.reply(codec.encode(state))
        }
    }
}

extension Failure {
    fileprivate static func stranger(_ name: String) -> Failure {
        Failure(.invalidArgument, "'\(name)' is not a peer of this member")
    }

    fileprivate static let tooManyDrops = Failure(
        .resourceExhausted, "the limit of \(Faults.maxDrops) pending drop rules is reached: heal, or wait until they are used up")
}
