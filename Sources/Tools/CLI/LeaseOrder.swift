import Base
import Client
import Keyspace

/// What `lease` and `leases` do.
enum LeaseOrder: Equatable, Sendable {
    case grant(ttl: Interval)
    /// Until it is lost.
    case keepAlive(id: UInt64)
    case revoke(id: UInt64)
    case show(id: UInt64)
    case list

    static let actions = ["grant", "keep-alive", "revoke", "show"]

    init(_ arguments: Arguments) throws(UsageError) {
        if arguments.reference.name == "leases" {
            try arguments.expect(0...0)
            self = .list
            return
        }
        try arguments.expect(2...2)
        let action = arguments.words[0].utf8String ?? ""
        switch action {
        case "grant": self = .grant(ttl: try Self.timeToLive(arguments.words[1], "lease grant"))
        case "keep-alive": self = .keepAlive(id: try Self.id(arguments.words[1], "lease \(action)"))
        case "revoke": self = .revoke(id: try Self.id(arguments.words[1], "lease \(action)"))
        case "show": self = .show(id: try Self.id(arguments.words[1], "lease \(action)"))
        default:
            let near = Nearest.to(action, among: Self.actions).map { "did you mean: lease \($0)" }
            throw UsageError(
                "lease: there is no '\(arguments.words[0])'", hint: near ?? "there are: \(Self.actions.joined(separator: ", "))")
        }
    }

    static func timeToLive(_ word: Bytes, _ place: String) throws(UsageError) -> Interval {
        guard let ttl = Durations.parse(word.utf8String ?? "", hours: 365 * 24), Lease.timesToLive.contains(ttl.milliseconds) else {
            throw UsageError("\(place) takes a time to live from 1s to 365d, like 30s or 12h, not '\(word)'")
        }
        return ttl
    }

    static func id(_ word: Bytes, _ place: String) throws(UsageError) -> UInt64 {
        guard let id = UInt64(word.utf8String ?? ""), id > 0 else {
            throw UsageError(
                "\(place) takes a lease's id, a whole number, not '\(word)'", hint: "lease grant prints it, and leases lists them")
        }
        return id
    }
}

extension Arguments {
    /// To which lease a `set` attaches its key.
    func lease() throws(UsageError) -> KeyLease? {
        let ttl = values["--ttl"]
        let id = values["--lease"]
        if ttl != nil, id != nil { throw UsageError("set: either --ttl or --lease") }
        if let ttl { return .own(ttlMs: try LeaseOrder.timeToLive(ttl, "--ttl").milliseconds) }
        return try id.map { id throws(UsageError) in .granted(id: try LeaseOrder.id(id, "--lease")) }
    }
}

extension Runner {
    func run(_ order: LeaseOrder) async throws(ClientError) -> Printed {
        switch order {
        case .grant(let ttl):
            let lease = try await client.grant(ttl: ttl)
            return style == .json ? Printed(line: JSONText.of(Self.members(lease)).text) : Printed(line: "\(lease.id)")
        case .keepAlive(let id):
            let lease = try await client.keepAliveOnce(id)
            guard lease.ttlMs > 0 else { return lost(id, "there is no lease \(id), or no more") }
            switch await client.keepAlive(lease) {
            case .ended: return lost(id, "lease \(id) has ended: its keys are gone")
            case .outOfTouch:
                return Printed(
                    errors: "no member has answered for \(Durations.whole(milliseconds: lease.ttlMs)): lease \(id) may have ended\n",
                    code: .noAnswer)
            case .cancelled: return Printed()
            }
        case .revoke(let id):
            return try await client.revoke(id)
                ? Printed(line: style == .json ? JSONText.of([("id", id)]).text : "OK") : lost(id, "there is no lease \(id), or no more")
        case .show(let id):
            let (lease, keys) = try await client.timeToLive(of: id, withKeys: true)
            guard lease.ttlMs > 0 else { return lost(id, "there is no lease \(id), or no more") }
            if style == .json {
                let told: [(String, any JSONValue)] = [("left_ms", lease.leftMs), ("keys", keys.map(ResultPrinter.json))]
                return Printed(line: JSONText.of(Self.members(lease) + told).text)
            }
            let left = Durations.text(.milliseconds(lease.leftMs))
            let head = Printed(line: "\(left) left of \(Durations.whole(milliseconds: lease.ttlMs))")
            return Printed(output: head.output + ResultPrinter(style).keys(keys))
        case .list:
            let leases = try await client.leases()
            if style == .json { return Printed(line: JSONText.of([("leases", leases.map { JSONText.of(Self.members($0)) })]).text) }
            return Printed(lines: leases.map { "\($0.id)  \(Durations.whole(milliseconds: $0.ttlMs))" })
        }
    }

    /// As a key that is missing.
    private func lost(_ id: UInt64, _ message: String) -> Printed {
        guard style == .json else { return Printed(errors: message + "\n", code: .noSuchKey) }
        return Printed(line: JSONText.of([("id", id), ("ttl_ms", UInt64(0))]).text, code: .noSuchKey)
    }

    private static func members(_ lease: Lease) -> [(String, any JSONValue)] { [("id", lease.id), ("ttl_ms", lease.ttlMs)] }
}
