import ArgumentParser
import Base

/// One flag of the daemon, which is also an environment variable and a key of the file.
struct Setting {
    enum Kind {
        /// A flag without a value.
        case bool
        case string
        /// A flag that may be repeated.
        case list
    }

    enum Value {
        case bool(Bool)
        case string(String)
        case list([String])
    }

    let name: String
    let kind: Kind
    /// What the help calls its value.
    let valueName: String
    let defaultValue: String?

    static let variablePrefix = "SWIFTWATER_"

    var variable: String { Self.variable(for: name) }
    var takesList: Bool { kind == .list || valueName.hasSuffix(",…") }

    var restrictsAccess: Bool { ["require-", "allowed-", "crl", "peer-ca", "disable-json"].contains { name.contains($0) } }
    /// An empty value is mostly an unset shell variable, and the default would drop a protection or open another store.
    var refusesEmptyValue: Bool { restrictsAccess || Self.safeguards.contains(name) || name == "config" || name == "data-dir" }

    /// See `NearMisses`.
    var isVital: Bool { refusesEmptyValue || Self.memberLists.contains(name) || name == "bootstrap" }
    /// The command line reads its variable too.
    var isSharedWithClients: Bool { ["ca", "cert", "key", "archive-key-file"].contains(name) }

    static let memberLists = ["initial-cluster", "initial-peer-urls"]

    private static let safeguards = [
        "cert", "key", "ca", "peer-cert", "peer-key", "peer-secret-file", "cipher-suites", "tls-min-version", "cluster-token",
        "root-password-file", "token-ttl", "audit-log", "audit-data", "archive", "archive-key-file", "archive-retention",
    ]

    static func variable(for name: String) -> String { variablePrefix + name.uppercased().map { $0 == "-" ? "_" : $0 } }

    /// Read from ArgumentParser's description of `Command`: a new flag is a setting without further work.
    static func all() throws -> [Setting] {
        let actions = ["help", "version", "check-config", "print-config"]
        guard case .array(let flags) = try JSONText(reading: Bytes(utf8: Command._dumpHelp()))["command"]?["arguments"] else {
            preconditionFailure("ArgumentParser describes its flags in an unknown form")
        }
        return flags.compactMap { flag in
            guard let name = string(flag["preferredName"]?["name"]), !actions.contains(name) else { return nil }
            let kind: Kind = string(flag["kind"]) == "flag" ? .bool : flag["isRepeating"]?.text == "true" ? .list : .string
            return Setting(name: name, kind: kind, valueName: string(flag["valueName"]) ?? name, defaultValue: string(flag["defaultValue"]))
        }
    }

    private static func string(_ json: JSONText?) -> String? { if case .string(let text) = json { text } else { nil } }

    /// The value that `words` give. A word that is no truth value stays a string, which `Settings` reports.
    func value(_ words: [String]) -> Value {
        let text = words.joined(separator: ",")
        let truths = ["true": true, "yes": true, "1": true, "false": false, "no": false, "0": false]
        return switch kind {
        case .bool: truths[text.lowercased()].map { .bool($0) } ?? .string(text)
        case .string: .string(text)
        case .list: .list(text.split(separator: ",", omittingEmptySubsequences: false).map(String.init))
        }
    }

    /// The value of the environment variable. Only there, white space around a list's items is ignored.
    func value(in environment: [String: String]) -> Value? {
        guard let text = environment[variable] else { return nil }
        guard case .list(let items) = value([text]) else { return value([text]) }
        return .list(items.map(\.trimmed))
    }

    /// How a command line says `value`.
    func arguments(_ value: Value) -> [String] {
        switch value {
        case .bool(let isSet): isSet ? ["--\(name)"] : []
        case .string(""): ["--\(name)", ""]
        case .string(let text): ["--\(name)=\(text)"]
        case .list(let texts): texts.flatMap { arguments(.string($0)) }
        }
    }
}
