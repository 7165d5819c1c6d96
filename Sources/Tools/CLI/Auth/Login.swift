import TLS
import Console
import GRPC
import ArgumentParser
import Base
import Client
import Consensus
import Glibc
import Wire

/// `swiftwater login …`
struct LoginArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater login", abstract: "Sign in with a password and save the token.",
        discussion: """
            Prompts for the password, or reads it from standard input. The token is saved in ~/.config/swiftwater/tokens and sent only to this \
            cluster's members, and with or without TLS as it came. It expires after 12 hours without use.
            """)

    @Argument(help: "The user.") var name: String
    @Flag(help: "Print the token instead of saving it, for example for $SWIFTWATER_TOKEN.") var print = false

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        var connection = before
        let password = if let given = before.password, before.user == nil { given } else { try readPassword(of: name) }
        if let failure = try program.signIn(name, password, &connection) { return failure }
        let token = connection.token ?? ""
        guard !print else { return Printed(line: connection.output == .json ? JSONText.of([("token", token)]).text : token) }
        let (given, line) = (try program.endpoints(connection), connection.output == .json ? "{}" : "signed in as \(name)")
        return try program.ask(connection) { client throws(ClientError) in
            let status = try await client.status()
            let members = status.members.compactMap { try? Endpoint(parsing: $0.address) }
            let urls = SavedToken.urls(of: given + members, overTLS: client.options.credentials != nil)
            return TokenFile(program).keep(SavedToken(token: token, cluster: status.clusterID, urls: urls)) ?? Printed(line: line)
        }
    }
}

/// `swiftwater logout`
struct LogoutArguments: Tool {
    static let configuration = CommandConfiguration(commandName: "swiftwater logout", abstract: "Revoke the token saved by `login`.")

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        guard let token = try program.token(before) else { throw UsageError("not signed in at these endpoints") }
        let printed = try program.ask(before) { client throws(ClientError) in
            do throws(ClientError) {
                try await client.signOut()
            } catch {
                // The token has ended already.
                guard case .rejected(let status) = error.kind, status.code == .unauthenticated else { throw error }
            }
            return Printed(line: before.output == .json ? "{}" : "signed out")
        }
        return printed.code == .noAnswer ? printed : TokenFile(program).forget(token) ?? printed
    }
}

/// `swiftwater whoami`
struct WhoAmIArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater whoami", abstract: "Show the current user and its permissions.")

    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        try program.describe(all: false, before) { printer in
            guard printer.report.isOn else { return ["authentication is off: full access"] }
            guard !printer.report.users.isEmpty else { return ["member certificate: full access"] }
            return printer.users + (printer.report.roles.isEmpty ? [] : [""] + printer.roles)
        }
    }
}

/// Takes the error of a sign-in that the cluster could not commit. The command then goes on without that user.
package typealias OutageHandler = (ClientError) -> Void

extension Program {
    /// With a password, the client also signs in again when its token ends.
    package func authenticate(_ options: inout ClientOptions, for connection: Grammar.Connection, onOutage: OutageHandler? = nil)
        throws(UsageError)
    {
        options.credentials = try credentials(connection)
        if let domain = environment("SWIFTWATER_MEMBER_DOMAIN"), !domain.isEmpty { options.memberDomain = domain }
        let identity = try identity(connection, onOutage: onOutage)
        (options.token, options.etcdLogin) = (identity?.token, identity?.login ?? options.etcdLogin)
        options.tokenCluster = identity?.cluster
    }

    /// What names the user, where no certificate does. Not a saved token if an endpoint leads to another cluster than the token's.
    package func token(_ connection: Grammar.Connection) throws(UsageError) -> String? {
        guard let identity = try identity(connection) else { return nil }
        guard identity.cluster != nil else { return identity.token }
        let client = try client(connection)
        defer { blocking { await client.close() } }
        return blocking { [token = identity.token] in
            for endpoint in client.givenEndpoints where (try? await client.maySendToken(to: endpoint)) == false { return nil }
            return token
        }
    }

    private func identity(_ connection: Grammar.Connection, onOutage: OutageHandler? = nil) throws(UsageError) -> (
        token: String, login: EtcdLogin?, cluster: ClusterID?
    )? {
        if let token = connection.token { return (token, try connection.login(), nil) }
        if let token = environment("SWIFTWATER_TOKEN") {
            guard token.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else { throw UsageError("SWIFTWATER_TOKEN is not a valid token") }
            return token.isEmpty ? nil : (token, nil, nil)
        }
        guard connection.certificate == nil else { return nil }
        let urls = SavedToken.urls(of: try endpoints(connection), overTLS: try credentials(connection) != nil)
        if let saved = TokenFile(self).token(for: urls) { return (saved.token, nil, saved.cluster) }
        guard environment("SWIFTWATER_CERT") == nil else { return nil }
        return try etcdctl.signIn(for: connection, onOutage: onOutage).map { ($0.token, $0.login, nil) }
    }

    /// Obeys `--user NAME[:PASSWORD]`. Gives what to print when that fails.
    func signIn(_ connection: inout Grammar.Connection, onOutage: OutageHandler? = nil) throws(UsageError) -> Printed? {
        guard let login = try connection.login() else { return nil }
        return try signIn(login.user, login.password, &connection, onOutage: onOutage)
    }

    fileprivate func signIn(_ name: String, _ password: String, _ connection: inout Grammar.Connection, onOutage: OutageHandler? = nil)
        throws(UsageError) -> Printed?
    {
        (connection.user, connection.password) = (name, password)
        let client = try client(connection, waitsForRateLimit: true)
        defer { blocking { await client.close() } }
        switch client.token(for: EtcdLogin(user: name, password: password)) {
        case .success(let token): connection.token = token
        case .failure(let error) where error.isOutage && onOutage != nil: onOutage?(error)
        case .failure(let error):
            var printed = Runner(client: client, style: connection.output == .json ? .json : .plain, write: writeAll).printed(error)
            let warning = strayWhiteSpace(in: Bytes(utf8: password), from: "the password")
            if let warning, connection.output != .json { printed.errors += warning + "\n" }
            return printed
        }
        return nil
    }
}

extension Client {
    /// Blocks until the sign-in has ended.
    nonisolated func token(for login: EtcdLogin) -> Result<String, ClientError> {
        blocking {
            do throws(ClientError) { return .success(try await self.signIn(user: login.user, password: login.password)) } catch {
                return .failure(error)
            }
        }
    }
}

extension Grammar.Connection {
    /// The user of `--user`. Asks for the password if none was given.
    package func login() throws(UsageError) -> EtcdLogin? {
        guard let user else { return nil }
        if let password { return EtcdLogin(user: user, password: password) }
        let parts = user.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        return EtcdLogin(user: parts[0], password: parts.count > 1 ? parts[1] : try readPassword(of: parts[0]))
    }
}

/// From the terminal, unseen; else one line of standard input.
package func readPassword(of name: String, isNew: Bool = false) throws(UsageError) -> String {
    func ask(_ prompt: String) -> [UInt8]? { getpass(prompt).map { Array(UnsafeRawBufferPointer(start: $0, count: strlen($0))) } }
    let isTerminal = isatty(STDIN_FILENO) == 1
    let typed = isTerminal ? ask("\(isNew ? "New password" : "Password") for \(name): ") : try TextReader.standardInput.nextLine()
    guard let password = typed, !password.isEmpty else {
        throw UsageError("no password was given", hint: isNew ? "for a certificate-only user, pass --no-password" : nil)
    }
    guard !isNew || !isTerminal || ask("Repeat password: ") == password else { throw UsageError("passwords do not match") }
    if let warning = strayWhiteSpace(in: Bytes(password), from: "the password") { writeErrors("warning: \(warning)\n") }
    return try Grammar.utf8(Bytes(password), "the password")
}
