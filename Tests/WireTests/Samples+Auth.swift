import Base
import Keyspace
import Wire

extension Random {
    /// A message of the Auth service, either way.
    mutating func authMessage(_ codec: Wire.Codec) -> Sample {
        let (name, word, flag) = ("ü\(number())", "w\(number())", bool())
        let (user, other, quota) = (Bytes(utf8: name), Bytes(utf8: word), Quota(requests: number(), bytes: number()))
        let (start, end) = (key(), pick([Bytes(), [0], "z"]))
        let permission = Permission(
            pick(Permission.Kind.allCases), end.isEmpty ? .key(start) : .span(from: start, before: end == [0] ? nil : end))
        let granted: [String: Any] = ["kind": Int(permission.kind.rawValue), "key": json(start), "range_end": json(end)]
        let limits: [String: Any] = ["requests": json(quota.requests), "bytes": json(quota.bytes)]
        switch below(8) {
        case 0:
            return Sample("SignInRequest", codec.encodeSignIn(user: name, password: word), ["user": name, "password": word]) {
                try decoding($0, codec.decodeSignIn) == (user, other)
            }
        case 1: return Sample("SignInResponse", codec.encodeToken(word), ["token": word]) { try decoding($0, codec.decodeToken) == word }
        case 2:
            return Sample("DescribeAuthRequest", codec.encodeDescribeAuth(all: flag), ["all": flag]) {
                try decoding($0, codec.decodeDescribeAuth) == flag
            }
        case 3:
            let report = Wire.AuthReport(
                isOn: flag, users: [User(user, passwordHash: Wire.AuthReport.hidden, roles: [other], quota: quota)],
                roles: [UserRole(other, administers: !flag, permissions: [permission])])
            let users: [[String: Any]] = [["name": name, "roles": [word], "has_password": true, "quota": limits]]
            let roles: [[String: Any]] = [["name": word, "permissions": [granted], "administers": !flag]]
            return Sample("DescribeAuthResponse", codec.encode(report), ["enabled": flag, "users": users, "roles": roles]) {
                try decoding($0, codec.decodeAuthReport) == report
            }
        default:
            let requests: [(Wire.AuthRequest, String, [String: Any])] = [
                (.change(.enable), "ENABLE", [:]), (.change(.disable), "DISABLE", [:]),
                (.addUser(user, password: other), "ADD_USER", ["user": name, "password": word]),
                (.setPassword(of: user, other), "SET_PASSWORD", ["user": name, "password": word]),
                (.change(.user(user, .delete)), "DELETE_USER", ["user": name]),
                (.change(.user(user, .grant(role: other))), "GRANT_ROLE", ["user": name, "role": word]),
                (.change(.user(user, .revoke(role: other))), "REVOKE_ROLE", ["user": name, "role": word]),
                (.change(.user(user, .limit(quota))), "LIMIT_USER", ["user": name, "quota": limits]),
                (.change(.role(other, .add)), "ADD_ROLE", ["role": word]), (.change(.role(other, .delete)), "DELETE_ROLE", ["role": word]),
                (.change(.role(other, .administer(flag))), flag ? "GRANT_ADMINISTER" : "REVOKE_ADMINISTER", ["role": word]),
                (.change(.role(other, .grant(permission))), "GRANT_PERMISSION", ["role": word, "permission": granted]),
            ]
            let (request, action, fields) = pick(requests)
            return Sample("ChangeAuthRequest", codec.encode(request), merged(fields, ["action": "AUTH_ACTION_\(action)"])) {
                try decoding($0, codec.decodeAuthRequest) == request
            }
        }
    }
}
