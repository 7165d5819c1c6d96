import Base
import FoundationEssentials
import GRPC
import Keyspace
import Server
import TLS
import Wire

/// `/v1/auth/…`: a program gets its token in the answer; the page gets a cookie that its scripts cannot read.
enum AuthAPI {
    /// With the prefix, browsers let no page set one beside it for a longer path, or from another host.
    static func cookie(isSecure: Bool) -> String { isSecure ? "__Host-swiftwater-token" : "swiftwater-token" }

    private struct SignIn: Decodable {
        var user: String
        var password: String
        var cookie: Bool?
    }

    static func signIn(_ asked: Asked, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let attempt = try await decode(SignIn.self, from: asked.body)
        let request = Wire.Codec().encodeSignIn(user: attempt.user, password: attempt.password)
        let answer = try await OwnService.call(Wire.Path.authSignIn, request, member, limits)
        let token = try OwnService.read(answer, Wire.Codec().decodeToken)
        return attempt.cookie == true ? setting(token, for: asked) : .json(200, ["token": token])
    }

    static func signOut(_ asked: Asked, _ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        _ = try await OwnService.call(Wire.Path.authSignOut, Bytes(), member, limits)
        return setting("; Max-Age=0", for: asked)
    }

    static func whoAmI(_ member: Member, _ limits: GatewayLimits) async throws -> Reply {
        let answer = try await OwnService.call(Wire.Path.authDescribe, Bytes(), member, limits)
        return .json(200, JSONCaller(try OwnService.read(answer, Wire.Codec().decodeAuthReport)))
    }

    /// A page also listens to members on other hosts. Their cookies hold for that page's site alone (CHIPS).
    private static func setting(_ value: String, for asked: Asked) -> Reply {
        let reach = asked.isCrossSite ? "SameSite=None; Partitioned" : "SameSite=Strict"
        var reply = Reply.json(200, [String: String]())
        reply.headers.append(
            ("Set-Cookie", "\(cookie(isSecure: asked.isSecure))=\(value); Path=/; HttpOnly; \(reach)\(asked.isSecure ? "; Secure" : "")"))
        return reply
    }
}

/// Who the caller is, and what the page may show.
private struct JSONCaller: Encodable {
    struct Keys: Encodable {
        var read: Bool
        var write: Bool
        var start: JSONBytes
        var end: JSONBytes?
        var prefix: Bool
    }

    var enabled: Bool
    var user: String?
    var roles: [String]
    var administers: Bool
    var permissions: [Keys]

    init(_ report: Wire.AuthReport) {
        let user = report.users.first
        let mayAll = !report.isOn || user?.isRoot == true
        (enabled, self.user, roles) = (report.isOn, user?.name.utf8String, user?.roles.compactMap(\.utf8String) ?? [])
        administers = mayAll || report.roles.contains(where: \.administers)
        permissions = (mayAll ? [Permission(.readWrite, .prefix(Bytes()))] : report.roles.flatMap(\.permissions)).map { permission in
            let keys = permission.keys == .span(from: [0], before: nil) ? .prefix(Bytes()) : permission.keys
            let (start, end) = keys.bounds
            return Keys(
                read: permission.kind != .write, write: permission.kind != .read, start: JSONBytes(start), end: end.map(JSONBytes.init),
                prefix: keys == .prefix(start))
        }
    }
}

extension Visit {
    /// A token in a header counts first, then a certificate, then the cookie. The laboratory has a token of its own in that header.
    convenience init(_ asked: Asked, by visitor: HTTPVisitor, _ clearance: Clearance) {
        let isLaboratory = asked.path.hasPrefix("/v1/fault/") || asked.path.hasPrefix("/v1/process/")
        let token = (isLaboratory ? nil : asked.authorization) ?? (visitor.certificate == nil ? asked.cookie : nil)
        let name = visitor.certificate?.user
        let caller = token.map { Caller(authorization: Bytes(utf8: $0)) } ?? name.map { Caller(name: $0) } ?? .anonymous
        self.init(
            by: visitor.isStranger ? caller.asStranger : caller, named: name ?? Bytes(), from: visitor.peer,
            to: Bytes(utf8: "\(asked.method) \(asked.path.prefix(200))"), clearance)
        self.token = token
    }
}
