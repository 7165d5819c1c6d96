import Base
import FoundationEssentials
import Replica
import Server
import Wire

/// Which handler answers what: paths as they came, and the methods that each knows.
struct Routes: Sendable {
    typealias Handler = @Sendable (Asked, Member) async throws -> Reply

    enum Match {
        case handler(Handler, takesBody: Bool)
        /// The path exists, the method does not.
        case otherMethods([String])
        case none
    }

    private let limits: GatewayLimits
    private let traffic: Traffic
    private let laboratory: Laboratory
    private var table: [String: (method: String, clearance: Clearance, handler: Handler)] = [:]

    static let keys = "/keys/"
    static let keyWatch = "/v1/kv/watch"
    static let events = "/v1/events"

    init(_ limits: GatewayLimits, _ traffic: Traffic, _ laboratory: Laboratory) {
        self.limits = limits
        self.traffic = traffic
        self.laboratory = laboratory
        addAuth()
        addKeyValue()
        addWatch()
        addCluster()
        addFaults()
        addProcesses()
        addOperation()
        addEtcd()
    }

    private mutating func add(_ method: String, _ path: String, for clearance: Clearance, _ handler: @escaping Handler) {
        table[path] = (method, clearance, handler)
    }

    /// Strangers do not even learn which paths there are.
    func clearance(of path: Substring) -> Clearance { path.hasPrefix(Self.keys) ? .data : table[String(path)]?.clearance ?? .client }

    /// What metrics call a request: never a key, nor a path that a client made up. Nil for the page's files and for monitoring itself.
    func name(of path: Substring) -> String? {
        if path.hasPrefix(Self.keys) { return Self.keys + "{key}" }
        guard let route = table[String(path)], route.clearance != .page, !Self.isForOperators(path) else { return nil }
        return String(path)
    }

    func match(_ asked: Asked) -> Match {
        if asked.path.hasPrefix(Self.keys), asked.path.utf8.count > Self.keys.utf8.count {
            switch asked.method {
            case "GET": return .handler(getList, takesBody: false)
            case "POST": return .handler(changeList, takesBody: true)
            default: return .otherMethods(["GET", "POST"])
            }
        }
        guard let route = table[String(asked.path)] else { return .none }
        guard route.method == asked.method else { return .otherMethods([route.method]) }
        return .handler(route.handler, takesBody: asked.method == "POST")
    }

    private var getList: Handler {
        { [limits] asked, member in
            guard let key = Self.key(asked) else { return .text(400, "The request is not valid") }
            return await ListsAPI.get(key, member, limits)
        }
    }

    private var changeList: Handler {
        { [limits] asked, member in
            guard let key = Self.key(asked) else { return .text(400, "The request is not valid") }
            return try await ListsAPI.change(key, asked.body, member, limits)
        }
    }

    /// The rest of the path, decoded once: it may hold slashes, and empty segments.
    private static func key(_ asked: Asked) -> Bytes? { percentDecoded(asked.path.dropFirst(keys.count)) }

    /// What answers a request by its body.
    private typealias Request = @Sendable (Data, Member, GatewayLimits) async throws -> Reply

    private mutating func addAuth() {
        add("POST", "/v1/auth/sign-in", for: .signIn) { [limits] asked, member in try await AuthAPI.signIn(asked, member, limits) }
        add("POST", "/v1/auth/sign-out", for: .signIn) { [limits] asked, member in try await AuthAPI.signOut(asked, member, limits) }
        add("GET", "/v1/auth/whoami", for: .user) { [limits] _, member in try await AuthAPI.whoAmI(member, limits) }
    }

    private mutating func addKeyValue() {
        for name in OperationName.allCases {
            add("POST", "/v1/kv/\(name.rawValue)", for: .data) { [limits] asked, member in
                try await KVAPI.answer(name, asked.body, member, limits)
            }
        }
    }

    private mutating func addWatch() {
        add("GET", Self.keyWatch, for: .data) { [limits, traffic] asked, member in
            try await WatchAPI.open(asked, member, limits, traffic)
        }
    }

    private mutating func addCluster() {
        let requests: [(String, Clearance, Request)] = [
            ("cluster/open-session", .user, ClusterAPI.openSession), ("cluster/transfer-leadership", .administer, ClusterAPI.transfer),
            ("cluster/add-server", .administer, ClusterAPI.addServer), ("cluster/remove-server", .administer, ClusterAPI.removeServer),
            ("cluster/set-history", .administer, HistoryAPI.set), ("kv/compact", .administer, HistoryAPI.compact),
            ("cluster/finalize-upgrade", .administer, ClusterAPI.finalizeUpgrade), ("kv/range", .data, RangeAPI.answer),
            ("lease/grant", .data, LeasesAPI.grant), ("lease/keep-alive", .user, LeasesAPI.keepAlive),
            ("lease/revoke", .data, LeasesAPI.revoke),
            ("lease/time-to-live", .data, LeasesAPI.timeToLive), ("lease/list", .data, LeasesAPI.list),
        ]
        for (name, clearance, request) in requests {
            add("POST", "/v1/\(name)", for: clearance) { [limits] asked, member in try await request(asked.body, member, limits) }
        }
        add("GET", "/admin/status", for: .user) { _, member in .json(200, AdminStatus(report: await member.report())) }
        add("GET", "/v1/cluster/status", for: .user) { _, member in .json(200, JSONStatus(report: await member.report())) }
        add("GET", Self.events, for: .user) { asked, member in asked.isHead ? EventsAPI.head : try await EventsAPI.open(member) }
        add("GET", "/v1/cluster/log", for: .polledLog) { [limits] asked, member in try await ClusterAPI.log(asked.query, member, limits) }
    }

    private mutating func addFaults() {
        addOrder("GET", "fault/list") { [limits] _, member, _ in try await FaultAPI.list(member, limits) }
        let orders: [(String, Request)] = [
            ("set-links", FaultAPI.setLinks), ("drop-next", FaultAPI.dropNext), ("heal", FaultAPI.heal),
            ("expire-election-timer", FaultAPI.expireElectionTimer),
        ]
        for (name, order) in orders {
            addOrder("POST", "fault/\(name)") { [limits] asked, member, _ in try await order(asked.body, member, limits) }
        }
    }

    private mutating func addProcesses() {
        addOrder("GET", "process/list") { _, _, directory in try await ProcessAPI.list(directory) }
        for order in ProcessAPI.Order.allCases {
            addOrder("POST", "process/\(order.rawValue)") { asked, _, directory in
                try await ProcessAPI.obey(order, asked.body, directory)
            }
        }
    }

    /// What only those may ask who may enter the laboratory.
    private mutating func addOrder(
        _ method: String, _ name: String, _ handler: @escaping @Sendable (Asked, Member, _ directory: String) async throws -> Reply
    ) {
        add(method, "/v1/\(name)", for: method == "GET" ? .user : .administer) { [laboratory] asked, member in
            try await handler(asked, member, laboratory.enter(asked, at: member.report().httpAddress))
        }
    }

    private mutating func addEtcd() {
        let etcd = EtcdAPI(limits, traffic)
        for (name, call) in EtcdAPI.paths {
            for prefix in EtcdAPI.prefixes {
                add("POST", prefix + name, for: Clearance(method: call)) { asked, member in try await etcd.answer(call, asked, member) }
            }
        }
    }

    /// What is answered however busy the gateway is.
    static func isForOperators(_ target: Substring) -> Bool {
        let path = Substring(target.utf8.prefix { $0 != UInt8(ascii: "?") })
        return Probes.paths.contains(path) || path == "/metrics"
    }

    private mutating func addOperation() {
        for path in Probes.paths {
            add("GET", String(path), for: .probe) { asked, member in await Probes.answer(asked) { await Probes.Condition(of: member) } }
        }
        add("GET", "/metrics", for: .user) { [traffic] _, member in
            Reply(200, contentType: Metrics.contentType, body: Data(try await Metrics.text(of: member, traffic).utf8))
        }
        for file in PageFile.all {
            add("GET", file.path, for: file.path == "/openapi.json" ? .client : .page) { _, _ in file.reply }
        }
    }
}
