import Base
import GRPC
import HTTP
import Server
import Wire

/// One route of etcd's JSON gateway. It runs the gRPC method's own handler, so JSON and gRPC cannot differ.
final class EtcdRoute {
    /// What etcd 3.5, 3.4 and 3.3 put before a call's path. Clients try one after the other.
    static let prefixes = ["/v3/", "/v3beta/", "/v3alpha/"]

    /// A stream's requests all reach the handler at once.
    private static let streamBodyBytes = 1 << 20
    private static let streamObjects = 4_000
    private static let bulky = [
        "/etcdserverpb.KV/Range", "/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn", "/etcdserverpb.Lease/LeaseRevoke",
    ]
    /// Their answers come when somebody else has done something.
    private static let waiting = ["/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign"]

    private let path: String
    private let types: Schema.Call
    private let method: Methods.Method?
    private let maxMessageBytes: Int
    private let waits: Bool

    init?(_ path: String, _ services: Services) {
        guard let types = Schema.etcd.calls[path] else { return nil }
        (self.path, self.types, method) = (path, types, services.methods.all[path])
        maxMessageBytes = method?.maxMessageBytes ?? services.store.options.maxMessageBytes
        waits = types.answersInStream || Self.waiting.contains(path)
    }

    /// Nil for a path that is none of etcd's routes.
    static func rules(at route: String) -> MethodRules? {
        prefixes.first(where: route.hasPrefix).flatMap { paths[String(route.dropFirst($0.count))] }.flatMap(MethodRules.init)
    }

    func route(named name: String) -> Route {
        Route(
            methods: ["POST"], name: name, rules: .required(path), style: .etcd(types), dialect: method?.dialect ?? .etcd,
            patience: waits ? nil : Self.bulky.contains(path) ? GatewayLimits.bulkPatience : GatewayLimits.patience
        ) { [self] call, body in
            call.convert(bytes: body.count, { [types] in try Self.messages(in: body, for: types) }, then: { self.run(call, $0) })
        }
    }

    private func run(_ call: Call, _ messages: [Bytes]) {
        if let long = messages.first(where: { $0.count > maxMessageBytes }) {
            return call.fail(EtcdStatus.messageTooLarge(long.count, limit: maxMessageBytes, etcdLimit: call.store.options.etcdMessageBytes))
        }
        // A keep-alive is short, so it is still answered after a half-close.
        if waits, path != "/etcdserverpb.Lease/LeaseKeepAlive" { call.web.http.cancelOnHalfClose() }
        guard !call.isClosed else { return }
        do throws(Wire.DecodeFailure) {
            switch method?.handler {
            case nil: call.fail(.noSuchMethod)
            case .unary(let handler): try messages[0].withSpan { (span) throws(Wire.DecodeFailure) in try handler(call, span) }
            case .stream(let handler):
                // The body is all that the client will say. Without a watch in it, it would wait for ever.
                if path == "/etcdserverpb.Watch/Watch", (try? call.codec.createsEtcdWatch(messages)) != true {
                    return call.fail(Status(.invalidArgument, "the body has no create_request"))
                }
                handler(call)
                for message in messages { message.withSpan { call.exchange.onMessage?($0) } }
                call.exchange.onHalfClose?()
            }
        } catch {
            call.fail(error)
        }
    }

    /// One JSON object for each message; none at all is an empty message.
    private static func messages(in body: Bytes, for types: Schema.Call) throws -> [Bytes] {
        var objects: Int { body.withUnsafeBytes { $0.count { $0 == UInt8(ascii: "{") } } }
        guard !types.asksInStream || body.count <= streamBodyBytes && objects <= streamObjects else {
            throw BadRequest("the requests of a stream are limited to \(streamBodyBytes) bytes and \(streamObjects) objects in total")
        }
        do {
            // A value beyond `streamObjects` is no object: it is read in order to be refused.
            let values = try JSONText.all(in: body, atMost: types.asksInStream ? streamObjects + 1 : 1)
            return try values.isEmpty && !types.asksInStream ? [Bytes()] : values.map { try Schema.etcd.message($0, as: types.request) }
        } catch let mismatch as Schema.Mismatch {
            throw BadRequest(mismatch.message)
        }
    }
}
