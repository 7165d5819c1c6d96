import Base
import Client
import Console
import Keyspace

/// What `lease` and `leases` do.
enum LeaseOrder: Equatable, Sendable {
    case grant(ttl: Interval)
    /// Until it is lost.
    case keepAlive(id: UInt64)
    case renew(id: UInt64)
    case revoke(id: UInt64)
    case show(id: UInt64)
    case list

    static let actions = ["grant", "keep-alive", "revoke", "show", "list"]

    static func request(_ arguments: Arguments) throws(UsageError) -> Request {
        let action = arguments.words.first?.keyword ?? ""
        if arguments.reference.name == "leases" || action == "list" {
            try arguments.expect(action == "list" ? 1...1 : 0...0)
            return .lease(.list)
        }
        guard arguments.words.isEmpty || (actions + ["timetolive", "keepalive"]).contains(action) else {
            let near = Nearest.to(action, among: actions).map { "did you mean: lease \($0)" }
            throw UsageError(
                "lease: unknown subcommand '\(arguments.words[0])'", hint: near ?? "expected one of: \(actions.joined(separator: ", "))")
        }
        try arguments.expect(2...2)
        if action == "grant" { return .lease(.grant(ttl: try timeToLive(arguments.words[1], "lease grant"))) }
        let id = try LeaseID(arguments.words[1], "lease \(action)")
        let order: LeaseOrder =
            switch action {
            case "revoke": .revoke(id: id.value)
            case "show", "timetolive": .show(id: id.value)
            default: arguments.flags.contains("--once") ? .renew(id: id.value) : .keepAlive(id: id.value)
            }
        return Request.lease(order).resolving(id)
    }

    static func timeToLive(_ word: Bytes, _ place: String) throws(UsageError) -> Interval {
        let range = Lease.timesToLive
        return try Interval(
            word.utf8String ?? "\(word)", of: place, from: .milliseconds(range.lowerBound), to: .milliseconds(range.upperBound))
    }
}

extension Arguments {
    func leaseID() throws(UsageError) -> LeaseID? { try values["--lease"].map { word throws(UsageError) in try LeaseID(word, "--lease") } }

    /// To which lease a `set` attaches its key.
    func lease() throws(UsageError) -> KeyLease? {
        let ttl = values["--ttl"]
        let id = try leaseID()
        if ttl != nil, id != nil { throw UsageError("set: --ttl and --lease are mutually exclusive") }
        if let ttl { return .own(ttlMs: try LeaseOrder.timeToLive(ttl, "--ttl").milliseconds) }
        return id.map { .granted(id: $0.value) }
    }
}

extension Runner {
    func run(_ order: LeaseOrder) async throws(ClientError) -> Printed {
        switch order {
        case .grant(let ttl):
            let lease = try await client.grant(ttl: ttl)
            return style == .json ? Printed(line: JSONText.of(Self.members(lease)).text) : Printed(line: "\(lease.id)")
        case .keepAlive(let id), .renew(let id):
            let lease = try await client.keepAliveOnce(id)
            guard lease.ttlMs > 0 else { return lost(id, "lease \(id) not found or expired") }
            if case .renew = order { return Printed(line: style == .json ? JSONText.of(Self.members(lease)).text : "OK") }
            switch await client.keepAlive(lease) {
            case .ended: return lost(id, "lease \(id) expired or was revoked; its keys were deleted")
            case .outOfTouch:
                return Printed(
                    errors: "no member responded for \(Interval.milliseconds(lease.ttlMs).text): lease \(id) may have expired\n",
                    code: .noAnswer)
            case .cancelled: return Printed()
            }
        case .revoke(let id):
            return try await client.revoke(id)
                ? Printed(line: style == .json ? JSONText.of([("id", id)]).text : "OK") : lost(id, "lease \(id) not found or expired")
        case .show(let id):
            let (lease, keys) = try await client.timeToLive(of: id, withKeys: true)
            guard lease.ttlMs > 0 else { return lost(id, "lease \(id) not found or expired") }
            if style == .json {
                let told: [(String, any JSONValue)] = [("left_ms", lease.leftMs), ("keys", keys.map(ResultPrinter.json))]
                return Printed(line: JSONText.of(Self.members(lease) + told).text)
            }
            let left = Rounded.text(.milliseconds(lease.leftMs))
            let head = Printed(line: "\(left) left of \(Interval.milliseconds(lease.ttlMs).text)")
            return Printed(output: head.output + ResultPrinter(style).keys(keys))
        case .list:
            let leases = try await client.leases()
            if style == .json { return Printed(line: JSONText.of([("leases", leases.map { JSONText.of(Self.members($0)) })]).text) }
            return Printed(lines: leases.map { "\($0.id)  \(Interval.milliseconds($0.ttlMs).text)" })
        }
    }

    /// As a key that is missing.
    private func lost(_ id: UInt64, _ message: String) -> Printed {
        guard style == .json else { return Printed(errors: message + "\n", code: .noSuchKey) }
        return Printed(line: JSONText.of([("id", id), ("ttl_ms", UInt64(0))]).text, code: .noSuchKey)
    }

    private static func members(_ lease: Lease) -> [(String, any JSONValue)] { [("id", lease.id), ("ttl_ms", lease.ttlMs)] }
}
