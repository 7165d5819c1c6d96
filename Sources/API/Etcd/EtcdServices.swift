import Base
import GRPC
import Keyspace
import Server
import Wire

/// etcd's gRPC services (proto/etcd).
public struct EtcdServices {
    let methods: Methods
    let streams: EtcdStreams

    public static func register(on methods: Methods, for store: Store) {
        let (services, kv) = (EtcdServices(methods: methods, streams: EtcdStreams(store)), EtcdKV(store))
        kv.register(on: services)
        services.registerLeases(telling: kv)
        services.registerMaintenance()
        services.registerCluster()
        services.registerLocks()
        services.registerAuth()
        services.stream("/etcdserverpb.Watch/Watch", maxMessageBytes: EtcdWatchStream.maxRequestBytes, services.streams.serveWatches)
    }

    /// A call with one request. `isStream`: it has many responses.
    @inline(__always)
    func unary(_ path: String, isStream: Bool = false, maxMessageBytes: Int? = nil, _ handle: @escaping Methods.Unary) {
        let isForOperators = path.hasPrefix("/etcdserverpb.Maintenance/") || path.hasPrefix("/etcdserverpb.Auth/")
        methods.unary(path, .etcd, maxMessageBytes: maxMessageBytes) { [streams] call, message throws(Wire.DecodeFailure) in
            guard streams.admit(call, isStream: isStream, alsoWhenRemoved: isForOperators) else { return }
            // etcd's Go client repeats even a write that ends with DEADLINE_EXCEEDED before its own deadline.
            if call.deadline != .never { call.exchange.expireLate(with: EtcdStatus.timedOut) }
            try handle(call, message)
        }
    }

    func stream(_ path: String, maxMessageBytes: Int, _ handle: @escaping (Call) -> Void) {
        methods.stream(path, .etcd, maxMessageBytes: maxMessageBytes) { [streams] in if streams.admit($0, isStream: true) { handle($0) } }
    }
}

extension Call {
    /// Its client wants no answer from a member that knows no leader.
    var needsLeader: Bool { exchange.metadata("hasleader")?.utf8.elementsEqual("true".utf8) == true }

    var header: Wire.Etcd.Header { header(store.revision) }

    func header(_ revision: UInt64) -> Wire.Etcd.Header {
        let cluster = store.cluster
        return Wire.Etcd.Header(cluster: cluster.id, member: cluster.listedID, revision: revision, term: cluster.term)
    }

    /// Replies with what `encode` makes of one version of the store, off the loop.
    func reply(
        scanning right: Right, _ freshness: Freshness = .linearizable,
        _ encode: @escaping @Sendable (FrozenKeyspace, Wire.Etcd.Header) throws(Status) -> Bytes
    ) {
        store.scan(self, right, freshness) { [header] keyspace throws(Status) in
            try encode(keyspace, header.at(keyspace.revision))
        } then: {
            self.reply($0)
        }
    }
}

extension Wire.Etcd.Header {
    func at(_ revision: UInt64) -> Self { Self(cluster: cluster, member: member, revision: revision, term: term) }
}
