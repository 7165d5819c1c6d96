import Base
import Server
import Wire

/// How the requests for one path are served.
struct Route {
    typealias Handler = (Call, _ body: Bytes) throws -> Void

    /// The form of its responses and errors.
    enum Style {
        case native
        /// `/keys/`, whose errors are plain text.
        case lists
        case etcd(Schema.Call)

        var isEtcd: Bool { if case .etcd = self { true } else { false } }
    }

    /// Empty for a path that does not exist.
    var methods: [String]
    /// The label in metrics: never a key, nor a path that a client made up. Nil for the page's files and for monitoring itself.
    var name: String?
    var rules: MethodRules
    var style = Style.native
    var dialect = Dialect.native
    /// Nil for a request that waits for other clients.
    var patience: Interval? = GatewayLimits.patience
    var handler: Handler

    func refusal(of method: String) -> Reply? {
        if methods.contains(method) { return nil }
        return !methods.isEmpty ? .allowing(methods) : style.isEtcd ? .etcdNotFound : .text(404, "not found\n")
    }
}

extension Reply {
    static func allowing(_ methods: [String]) -> Reply {
        text(405, "only \(methods.joined(separator: " and ")) here\n").setting("Allow", methods.joined(separator: ", "))
    }
}
