import Admission
import Base

/// grpc.health.v1.Health (proto/grpc/health/v1/health.proto): what load balancers and probes ask.
///
/// A service by the name of "" stands for the whole server. Confined to the server's loop; the server's methods hold
/// it, it need not be kept.
public final class HealthService: @unchecked Sendable {
    public enum Serving: UInt64, Sendable {
        case unknown = 0
        case serving = 1
        case notServing = 2
        /// Only `Watch` says so, of a service that is not known (yet).
        case serviceUnknown = 3
    }

    /// Longest name of a service that is watched, in bytes.
    static let maxNameBytes = 1024

    /// The trailer of `Check` that holds the cluster ID. A client that asks for this alone sends a header of the same name.
    public static let clusterField = "swiftwater-cluster-id"

    private var trailers = Metadata()
    /// Names are bytes: `String` hashes a run of combining marks in quadratic time.
    private var services: [Bytes: Serving] = ["": .unknown]
    /// By the watched service's name.
    private var watchers: [Bytes: [ServerCall]] = [:]
    private let ledger: Ledger

    public init(on server: GRPCServer) {
        ledger = server.ledger
        // Everybody may ask, and a request names a service and nothing else.
        let most = 4 << 10
        server.register("/grpc.health.v1.Health/Check", maxMessageBytes: most) { [self] call, request in
            check(call, Bytes(copying: request))
        }
        server.register("/grpc.health.v1.Health/Watch", maxMessageBytes: most) { [self] call, request in
            watch(call, Bytes(copying: request))
        }
        server.onDeparture { [self] in depart() }
    }

    /// Lets a client check whom it has reached before it sends a credential.
    public func show(_ cluster: ClusterID) {
        trailers = Metadata()
        trailers.add(Self.clusterField, "\(cluster)")
    }

    /// Sets what is said of a service, and tells those who watch it.
    public func set(_ service: String, _ serving: Serving) { set(named: Bytes(utf8: service), serving) }

    private func set(named service: Bytes, _ serving: Serving) {
        guard services.updateValue(serving, forKey: service) != serving else { return }
        for call in watchers[service] ?? [] {
            if call.isWritable {
                call.send(Self.response(serving))
            } else {
                forget(call, service)
                call.fail(Status(.resourceExhausted, "the watcher is not reading"))
            }
        }
    }

    private func check(_ call: ServerCall, _ request: Bytes) {
        guard let service = Self.service(in: request) else { return call.fail(Self.malformed) }
        guard let serving = services[service] else {
            return call.fail(Status(.notFound, "unknown service: \(service.utf8String ?? "")"))
        }
        call.reply(Self.response(serving), trailers: trailers)
    }

    private func watch(_ call: ServerCall, _ request: Bytes) {
        guard let service = Self.service(in: request), service.count <= Self.maxNameBytes else {
            return call.fail(Self.malformed)
        }
        guard ledger.take(.healthWatchers, for: call.flow) else {
            // At UNIMPLEMENTED, clients do without the watch and take the server for healthy.
            return call.fail(Status(.unimplemented, ledger.explainRefusal(.healthWatchers), reason: .atLimit))
        }
        watchers[service, default: []].append(call)
        call.countAsIdle()
        call.onCancel = { [self, unowned call] in forget(call, service) }
        call.send(Self.response(services[service] ?? .serviceUnknown))
    }

    private func forget(_ call: ServerCall, _ service: Bytes) {
        guard let place = watchers[service]?.firstIndex(where: { $0 === call }) else { return }
        watchers[service]?.remove(at: place)
        if watchers[service]?.isEmpty == true { watchers[service] = nil }
        ledger.release(.healthWatchers, for: call.flow)
    }

    /// The server stops: watchers would keep it for ever.
    private func depart() {
        for service in services.keys { set(named: service, .notServing) }
        let calls = watchers.values.flatMap { $0 }
        watchers = [:]
        for call in calls { ledger.release(.healthWatchers, for: call.flow) }
        for call in calls { call.finish(Status(.unavailable, "the server is shutting down")) }
    }

    // MARK: Messages

    private static let malformed = Status(.invalidArgument, "malformed HealthCheckRequest")

    /// HealthCheckRequest: the service's name, or nil when the message is malformed.
    private static func service(in request: Bytes) -> Bytes? {
        guard let service = try? ProtoFields(decoding: request).bytes(1), service.isValidUTF8 else { return nil }
        return service.compacted()
    }

    private static func response(_ serving: Serving) -> Bytes { Bytes(message: serving == .unknown ? [] : [.number(1, serving.rawValue)]) }
}
