import ArgumentParser
import Base
import Client
import Console
import Keyspace
import TLS
import Wire

/// `swiftwater auth …`
struct AuthArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater auth", abstract: "Enable or disable authentication.",
        discussion: """
              swiftwater user add root
              swiftwater user grant root root
              swiftwater auth enable

            Every request must then authenticate, with `swiftwater login` or a certificate whose common name is the user's.
            """)

    enum Action: String, Subcommand { case enable, disable, status }

    @Argument(help: "enable, disable or status.") var action: Action

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        guard action == .status else { return try program.change(.change(action == .enable ? .enable : .disable), before) }
        return try program.ask(before) { client throws(ClientError) in
            let isOn = try await client.describeAuth().isOn
            return Printed(
                line: before.output == .json ? JSONText.of([("enabled", isOn)]).text : "authentication is \(isOn ? "on" : "off")")
        }
    }
}

/// `swiftwater user …`
struct UserArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater user", abstract: "Manage users.",
        discussion: """
              swiftwater user add NAME [--no-password]
              swiftwater user passwd NAME [--no-password]     also revokes the user's tokens
              swiftwater user grant NAME ROLE
              swiftwater user revoke NAME ROLE
              swiftwater user limit NAME [--requests N] [--bytes SIZE]     omit both to remove the limits
              swiftwater user delete NAME
              swiftwater user list

            Prompts for the password, or reads it from standard input. Passwords must be UTF-8, without invisible characters.
            Without authentication, limit takes the name of a client as top shows it.
            """)

    enum Action: String, Subcommand { case add, passwd, grant, revoke, limit, delete, list }

    @Argument(help: "Subcommand.") var action: Action
    @Argument(help: "User name, followed by a role for grant and revoke.") var names: [String] = []
    @Flag(help: "Authenticate this user by client certificate only.") var noPassword = false
    @Option(help: ArgumentHelp("Requests per second, per member.", valueName: "N")) var requests: UInt64 = 0
    @Option(help: ArgumentHelp("Request and response bytes per second, such as 10MiB.", valueName: "SIZE")) var bytes = "0"

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let count = action == .list ? 0 : action == .grant || action == .revoke ? 2 : 1
        guard names.count == count else {
            throw UsageError(
                "user \(action) takes \(["no name", "a user", "a user and a role"][count])", hint: "try: swiftwater user --help")
        }
        // Names in certificates often have colons. The message omits the name, which may include a password.
        if action == .add, !noPassword, names[0].contains(":") {
            throw UsageError(
                "user add takes a name, not NAME:PASSWORD",
                hint: "type the password when asked, or pipe it in; for a name with a colon, pass --no-password, then run user passwd")
        }
        let bytes = UInt64(try Sizes.parse(bytes, of: "--bytes"))
        let names = names.map(Bytes.init(utf8:))
        let request: Wire.AuthRequest
        switch action {
        case .list: return try program.describe(all: true, before) { $0.users }
        case .add: request = .addUser(names[0], password: try newPassword())
        case .passwd: request = .setPassword(of: names[0], try newPassword())
        case .grant: request = .change(.user(names[0], .grant(role: names[1])))
        case .revoke: request = .change(.user(names[0], .revoke(role: names[1])))
        case .limit:
            let limit = ClientLimit(name: names[0], quota: Quota(requests: requests, bytes: bytes), isJSON: before.output == .json)
            return try program.ask(before, limit.set)
        case .delete: request = .change(.user(names[0], .delete))
        }
        return try program.change(request, before)
    }

    private func newPassword() throws(UsageError) -> Bytes {
        guard !noPassword else { return Bytes() }
        let password = Bytes(utf8: try readPassword(of: names[0], isNew: true))
        if let character = invisibleCharacter(in: password) {
            throw UsageError("the new password contains \(character)", hint: "it may come from a web page or a document; type it again")
        }
        return password
    }
}

/// `swiftwater role …`
struct RoleArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater role", abstract: "Manage roles and their permissions.",
        discussion: """
              swiftwater role add NAME
              swiftwater role grant NAME read|write|readwrite KEYS
              swiftwater role revoke NAME KEYS
              swiftwater role grant|revoke NAME --administer
              swiftwater role delete NAME
              swiftwater role list

            KEYS is one KEY, a range START END (excluding END), --prefix PREFIX, --from START, or --all.
            """)

    enum Action: String, Subcommand { case add, grant, revoke, delete, list }

    @Argument(help: "Subcommand.") var action: Action
    @Argument(help: "Role name, access type and keys.") var words: [String] = []
    @Option(help: "All keys with this prefix.") var prefix: String?
    @Option(help: ArgumentHelp("All keys greater than or equal to this one.", valueName: "start")) var from: String?
    @Flag(help: "Every key. With revoke, only the permission that was granted with --all.") var all = false
    @Flag(help: "Allow membership, leadership and history changes. With read access to all keys, also backups and the log.")
    var administer = false

    /// In etcdctl, `--prefix` is a flag and the key is the last argument.
    static func rearranged(_ words: [String]) -> [String] {
        let isEtcdSyntax = words.first?.lowercased().hasSuffix("-permission") == true
        guard let flag = words.firstIndex(where: { $0 == "--prefix" || isEtcdSyntax && $0 == "--prefix=true" }),
            isEtcdSyntax || flag == words.count - 1, words.count > 3
        else { return words }
        var words = words
        words.remove(at: flag)
        words.insert("--prefix", at: words.count - 1)
        return words
    }

    func validate() throws {
        let starts = words.dropFirst(action == .grant ? 2 : 1).prefix(1) + [prefix, from].compactMap { $0 }
        try AllKeys.check(starts.map(Bytes.init(utf8:)), all: all)
    }

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        if action == .list, words.isEmpty { return try program.describe(all: true, before) { $0.roles } }
        guard let name = words.first, let change = change(words.dropFirst()) else {
            throw UsageError("role \(action): invalid arguments", hint: "try: swiftwater role --help")
        }
        return try program.change(.change(.role(Bytes(utf8: name), change)), before)
    }

    private func change(_ rest: ArraySlice<String>) -> AuthChange.OfRole? {
        let namesNoKeys = rest.isEmpty && prefix == nil && from == nil && !all
        switch (action, administer) {
        case (.add, false) where namesNoKeys: return .add
        case (.delete, false) where namesNoKeys: return .delete
        case (.grant, true), (.revoke, true): return namesNoKeys ? .administer(action == .grant) : nil
        case (.grant, false):
            guard let kind = Permission.Kind.allCases.first(where: { $0.name == rest.first?.lowercased() }) else { return nil }
            return keys(rest.dropFirst()).map { .grant(Permission(kind, $0)) }
        case (.revoke, false): return keys(rest).map { .revoke($0) }
        default: return nil
        }
    }

    private func keys(_ words: ArraySlice<String>) -> KeyRange? {
        let keys = words.map(Bytes.init(utf8:))
        return switch (keys.count, prefix, from) {
        case (1, nil, nil): .key(keys[0])
        // On the wire an empty end means one key.
        case (2, nil, nil) where !keys[1].isEmpty: .span(from: keys[0], before: keys[1])
        // All keys, as etcdctl names them.
        case (0, nil, nil) where all: .span(from: [0], before: nil)
        case (0, let prefix?, nil): .prefix(Bytes(utf8: prefix))
        case (0, nil, let start?): .span(from: Bytes(utf8: start), before: nil)
        default: nil
        }
    }
}

extension Program {
    /// Does something with a client of its own. An error is printed like everything else.
    func ask(_ connection: Grammar.Connection, _ work: @escaping @Sendable (Client) async throws(ClientError) -> Printed)
        throws(UsageError)
        -> Printed
    {
        let client = try client(connection)
        let ask = { @Sendable in
            var printed: Printed
            do throws(ClientError) { printed = try await work(client) } catch {
                printed = Runner(client: client, style: connection.output == .json ? .json : .plain, write: writeAll).printed(error)
            }
            await client.close()
            return printed
        }
        return StatusLine.during("waiting for the cluster") { blocking(ask) }
    }

    fileprivate func change(_ request: Wire.AuthRequest, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        try ask(connection) { client throws(ClientError) in
            try await client.changeAuth(request)
            return Printed(line: connection.output == .json ? "{}" : "OK")
        }
    }

    func describe(all: Bool, _ connection: Grammar.Connection, _ part: @escaping @Sendable (AuthPrinter) -> [String]) throws(UsageError)
        -> Printed
    {
        try ask(connection) { client throws(ClientError) in
            let printer = AuthPrinter(report: try await client.describeAuth(all: all))
            return Printed(lines: connection.output == .json ? [printer.json.text] : part(printer))
        }
    }
}
