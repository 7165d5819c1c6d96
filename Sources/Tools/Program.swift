import ArgumentParser
import Base
import Client
import Glibc
import TLS

/// The program `swiftwater`, from its words to its exit code.
public struct Program: Sendable {
    static let version = "0.1.0"
    static let defaultEndpoint = Endpoint(host: "127.0.0.1", port: 7401)
    static let environmentVariable = "SWIFTWATER_ENDPOINTS"

    let environment: @Sendable (String) -> String?

    public init(
        environment: @escaping @Sendable (String) -> String? = { getenv($0).map { String(cString: $0) } }
    ) {
        self.environment = environment
    }

    /// `words` are the program's arguments without its own name, byte for byte. To be called on the program's first
    /// thread, which it keeps.
    public func run(_ words: [Bytes]) -> ExitCode {
        do throws(UsageError) {
            return try dispatch(words)
        } catch {
            writeErrors("swiftwater: \(error)\n")
            return .usage
        }
    }

    /// What a command line asks for, before anything is done.
    enum Task: Equatable, Sendable {
        case print([String])
        case prompt(Grammar.Connection)
        case one(Grammar.Command, Grammar.Connection)
        /// By name, with its own words and what was said before it.
        case tool(String, [String], Grammar.Connection)
    }

    static var tools: [String: any Tool.Type] {
        [
            "up": UpArguments.self, "bench": BenchArguments.self, "simulate": SimulateArguments.self,
            "check-history": CheckHistoryArguments.self, "inspect": InspectArguments.self, "backup": BackupArguments.self,
            "restore": RestoreArguments.self, "certs": CertsArguments.self, "import": ImportArguments.self, "mirror": MirrorArguments.self,
            "lab report": LabReportArguments.self, "auth": AuthArguments.self, "user": UserArguments.self, "role": RoleArguments.self,
            "login": LoginArguments.self, "logout": LogoutArguments.self, "whoami": WhoAmIArguments.self,
        ]
    }

    func task(_ words: [Bytes]) throws(UsageError) -> Task {
        let texts = words.map { String(decoding: $0.array, as: UTF8.self) }
        guard let invocation = try Invocation.read(texts) else { return .print(Help(.commandLine).overview) }
        if invocation.version { return .print(["swiftwater \(Self.version)"]) }
        let certificates = Grammar.Connection(
            certificate: invocation.cert, key: invocation.key, authorities: invocation.ca, user: invocation.user)
        let connection = try certificates.overridden(
            endpoints: invocation.endpoints, timeout: invocation.timeout, output: invocation.output)
        let command = invocation.words
        if invocation.help { return .print(try help(about: command.first)) }
        guard let name = command.first else { return .prompt(connection) }
        if name.hasPrefix("-") { throw unknownOption(name) }
        let count = command.starts(with: ["lab", "report"]) ? 2 : 1
        let tool = command.prefix(count).joined(separator: " ")
        if Self.tools[tool] != nil { return .tool(tool, Array(command.dropFirst(count)), connection) }
        // The words as they were typed: a value need not be text.
        let line = try Grammar(.commandLine).parse(words: words.suffix(command.count))
        return .one(line.command, connection.overridden(by: line.connection))
    }

    private func unknownOption(_ name: String) -> UsageError {
        let known = Arguments.connectionOptions.map(\.name) + ["--help", "--version"]
        let bare = String(name.prefix { $0 != "=" })
        let near = Nearest.to(bare, among: known).map { "did you mean: \($0)" }
        return UsageError("there is no option \(bare)", hint: near ?? "try: swiftwater --help")
    }

    func help(about name: String?) throws(UsageError) -> [String] {
        guard let name else { return Help(.commandLine).overview }
        if let tool = Self.tools[name] { return [tool.helpMessage()] }
        guard let lines = Help(.commandLine).about(name) else {
            let near = CommandReference.nearest(to: name, in: CommandReference.oneShot).map { "did you mean: \($0)" }
            throw UsageError("there is no command '\(name)'", hint: near ?? "try: swiftwater help")
        }
        return lines
    }

    private func dispatch(_ words: [Bytes]) throws(UsageError) -> ExitCode {
        switch try task(words) {
        case .print(let lines):
            return finish(Printed(lines: lines))
        case .prompt(var connection):
            if let failure = try signIn(&connection) { return finish(failure) }
            let client = try client(connection)
            let style: Style? = connection.output == .json ? .json : nil
            let code = Prompt(client: client, style: style ?? .prompt).run()
            blocking { await client.close() }
            return code
        case .one(let command, var connection):
            if let failure = try signIn(&connection) { return finish(failure) }
            return try one(command, connection)
        case .tool(let name, let words, var connection):
            if let failure = try signIn(&connection) { return finish(failure) }
            return finish(try Self.tools[name]!.run(words, in: self, connection))
        }
    }

    private func one(_ command: Grammar.Command, _ connection: Grammar.Connection) throws(UsageError) -> ExitCode {
        switch command {
        case .help(let name):
            return finish(Printed(lines: try help(about: name)))
        case .exit:
            return .done
        case .transactionFromInput:
            let statements = try Grammar.statements(readAll(STDIN_FILENO, limit: Self.maxInput) ?? [])
            return try one(.request(try Grammar(.commandLine).transaction(statements)), connection)
        case .request(let request):
            let client = try client(try Lab.connection(connection, for: request, environment(Self.environmentVariable)))
            let runner = Runner(client: client, style: connection.output == .json ? .json : .plain, write: writeAll)
            let work = { @Sendable in
                let printed = await runner.run(request)
                await client.close()
                return printed
            }
            return finish(request.isEndless ? blockingUntilInterrupted(work) : blocking(work))
        }
    }

    func finish(_ printed: Printed) -> ExitCode {
        _ = writeAll(printed.output)
        writeErrors(printed.errors)
        return printed.code
    }

    // MARK: Settings

    func endpoints(_ connection: Grammar.Connection) throws(UsageError) -> [Endpoint] {
        if let endpoints = connection.endpoints { return endpoints }
        guard let text = environment(Self.environmentVariable), !text.isEmpty else { return [Self.defaultEndpoint] }
        do {
            return try Endpoint.list(text)
        } catch {
            throw UsageError("\(Self.environmentVariable): \(error)")
        }
    }

    func client(_ connection: Grammar.Connection) throws(UsageError) -> Client {
        var options = connection.timeout.map { ClientOptions(timeout: $0) } ?? ClientOptions()
        options.credentials = try credentials(connection)
        options.token = try token(connection)
        return Client(endpoints: try endpoints(connection), options: options)
    }

    /// Nil: without TLS.
    func credentials(_ connection: Grammar.Connection) throws(UsageError) -> CredentialStore? {
        let certificate = connection.certificate ?? environment("SWIFTWATER_CERT")
        let key = connection.key ?? environment("SWIFTWATER_KEY")
        guard let authorities = connection.authorities ?? environment("SWIFTWATER_CA") else {
            guard certificate == nil else { throw UsageError("--cert needs --ca too: whom to believe") }
            return nil
        }
        guard (certificate == nil) == (key == nil) else { throw UsageError("--cert and --key go together") }
        do {
            return try CredentialStore(CredentialFiles(certificate: certificate, key: key, authorities: authorities))
        } catch {
            throw UsageError("\(error)")
        }
    }

    /// The most that is read of a transaction from standard input: more than a request may hold.
    private static let maxInput = 16 << 20
}

/// A command with options of its own: `swiftwater bench …`.
protocol Tool: ParsableCommand {
    /// `before`: what was said before its name.
    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed
}

extension Tool {
    static func run(_ words: [String], in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        guard let arguments = try read(words) else { return Printed(line: helpMessage()) }
        return try arguments.run(in: program, before)
    }
}

extension UpArguments: Tool {
    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        var plan = try UpPlan(
            directory: dataDir, nodes: nodes, basePort: basePort, httpBasePort: httpBasePort, stored: try Up.stored(in: dataDir))
        plan.enablesFaults = enableFaults
        plan.usesTLS = tls || plan.certificates.hasAuthority
        let up = Up(plan: plan, server: Program.siblingProgram("swiftwaterd")) { line in
            _ = writeAll(Array((line + "\n").utf8))
        }
        return Printed(code: blocking { await up.run() })
    }
}

extension BenchArguments: Tool {
    func run(in program: Program, _ before: Grammar.Connection) throws(UsageError) -> Printed {
        let all = try before.overridden(endpoints: endpoints, timeout: timeout, output: output)
        var settings = try settings(try program.endpoints(all), timeout: all.timeout ?? .seconds(5))
        settings.token = try program.token(all)
        settings.credentials = try program.credentials(all)
        let report = blocking { [settings] in
            await Bench(settings: settings).run(progress: showProgress)
        }
        return report.printed(all.output ?? .text)
    }
}

extension Program {
    /// The path of a program that lies beside this one.
    static func siblingProgram(_ name: String) -> String {
        let own = Up.program(of: getpid()) ?? CommandLine.arguments[0]
        guard let slash = own.lastIndex(of: "/") else { return name }
        return own[...slash] + name
    }
}
