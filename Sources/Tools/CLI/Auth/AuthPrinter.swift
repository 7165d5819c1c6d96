import Base
import Console
import Keyspace
import Wire

/// Users and roles, for people and for programs.
struct AuthPrinter {
    let report: Wire.AuthReport

    var users: [String] {
        var table = TextTable([("USER", .left), ("ROLES", .left), ("PASSWORD", .left), ("REQUESTS/S", .right), ("BYTES/S", .right)])
        for user in report.users {
            table.add([
                "\(user.name)", user.roles.isEmpty ? "-" : user.roles.map(\.description).joined(separator: ", "),
                user.passwordHash.isEmpty ? "no" : "yes", user.quota.requests == 0 ? "any" : "\(user.quota.requests)",
                user.quota.bytes == 0 ? "any" : Sizes.short(user.quota.bytes),
            ])
        }
        return table.lines
    }

    var roles: [String] {
        var table = TextTable([("ROLE", .left), ("MAY", .left), ("KEYS", .left)])
        for role in report.roles {
            let rows = (role.administers ? [["administer", "-"]] : []) + role.permissions.map { [$0.kind.name, $0.keys.brief] }
            for row in role.name == User.root ? [["everything", "-"]] : rows.isEmpty ? [["nothing", "-"]] : rows {
                table.add(["\(role.name)"] + row)
            }
        }
        return table.lines
    }

    var json: JSONText {
        let users = report.users.map { user in
            JSONText.of([
                ("name", ResultPrinter.json(user.name)), ("roles", user.roles.map { ResultPrinter.json($0) }),
                ("has_password", !user.passwordHash.isEmpty), ("requests", user.quota.requests), ("bytes", user.quota.bytes),
            ])
        }
        let roles = report.roles.map { role in
            JSONText.of([
                ("name", ResultPrinter.json(role.name)), ("administers", role.administers), ("permissions", role.permissions.map(json)),
            ])
        }
        return .of([("enabled", report.isOn), ("users", users), ("roles", roles)])
    }

    private func json(_ permission: Permission) -> JSONText {
        let (start, end) = permission.keys.bounds
        guard permission.keys.only == nil else { return .of([("kind", permission.kind.name), ("key", ResultPrinter.json(start))]) }
        return .of([("kind", permission.kind.name), ("start", ResultPrinter.json(start)), ("end", end.map { ResultPrinter.json($0) })])
    }
}

extension Permission.Kind {
    /// As it is typed.
    var name: String { "\(self)".lowercased() }
}
