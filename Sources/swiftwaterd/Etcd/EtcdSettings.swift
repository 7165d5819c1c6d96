/// The value of each of etcd's flags: from the configuration file if there is one, or else from the command line and the environment.
struct EtcdSettings {
    private(set) var values: [EtcdValue] = []
    private(set) var warnings: [String] = []
    let isFromFile: Bool

    private static let variablePrefix = "ETCD_"

    init(_ arguments: EtcdArguments, environment: [String: String]) throws(EtcdFailure) {
        // Bitnami's image exports every variable, most of them empty.
        var variables = environment.filter { $0.key.hasPrefix(Self.variablePrefix) && !$0.value.isEmpty }
        let pathVariable = variables.removeValue(forKey: "ETCD_CONFIG_FILE")
        let path = arguments["config-file"] ?? pathVariable
        isFromFile = path != nil
        let (known, unknown) = read(variables)
        let given = arguments.values.filter(\.flag.isSetting) + known
        if let path {
            let file = try EtcdConfigFile(path)
            warnings += file.warnings
            for value in file.values { try add(value) }
            try displace(given, by: path)
        } else {
            for value in given { try add(value) }
        }
        try refuseNearMisses(among: unknown)
    }

    /// Nil if the flag is unset or empty.
    subscript(name: String) -> EtcdValue? { values.first { $0.flag.name == name && !$0.text.isEmpty } }

    func text(_ name: String) -> String { self[name]?.text ?? EtcdFlag.named(name)?.defaultValue ?? "" }
    func isOn(_ name: String) -> Bool { GoSyntax.bool(text(name)) == true }
    func integer(_ name: String) -> Int { GoSyntax.integer(text(name)) ?? 0 }
    /// Sorted and without duplicates, as etcd lists them.
    func urls(_ name: String) -> [String] { Set(text(name).listItems).sorted() }
    func origin(_ name: String) -> String { self[name]?.origin ?? "--\(name)" }
    var dataDirectory: String { self["data-dir"]?.text ?? text("name") + ".etcd" }

    /// The flag, variable or key that lists no members. An empty variable is unset, as in etcd.
    var emptyList: String? { values.first { $0.flag.name == "initial-cluster" && $0.text.listItems.isEmpty }?.origin }

    /// Takes out the values that would prevent a start, so that the rest can be checked.
    mutating func removeRefused() -> [EtcdValue] {
        func isRefused(_ value: EtcdValue) -> Bool {
            if case .refused = value.flag.treatment { !value.flag.isDefault(value.text) } else { false }
        }
        defer { values.removeAll(where: isRefused) }
        return values.filter(isRefused)
    }

    private mutating func read(_ variables: [String: String]) -> (known: [EtcdValue], unknown: [String]) {
        var (known, unknown): ([EtcdValue], [String]) = ([], [])
        for (name, text) in variables.sorted(by: { $0.key < $1.key }) {
            let spelling = String(name.dropFirst(Self.variablePrefix.count).lowercased().map { $0 == "_" ? "-" : $0 })
            if name == name.uppercased(), let flag = EtcdFlag.named(spelling), flag.isSetting {
                known.append(EtcdValue(flag: flag, spelling: spelling, text: text, source: .variable(name)))
            } else {
                unknown.append(name)
            }
        }
        // Without their values: installers keep passwords in such variables.
        if !unknown.isEmpty { warnings.append("unrecognized environment variables are ignored: \(unknown.joined(separator: ", "))") }
        return (known, unknown)
    }

    private func refuseNearMisses(among variables: [String]) throws(EtcdFailure) {
        guard !variables.isEmpty else { return }
        let natives = ((try? Setting.all()) ?? []).filter(\.isVital).map(\.name)
        let vital = EtcdFlag.all.filter {
            $0.restrictsAccess || $0.name == "config-file" || $0.nativeNames.contains(where: natives.contains)
        }
        let nearMisses = NearMisses(prefix: Self.variablePrefix, names: EtcdFlag.all.map(\.name), vital: vital.map(\.name))
        let mistakes = variables.compactMap { nearMisses.mistake(in: $0) { $0 == "config-file" ? isFromFile : self[$0] != nil } }
        guard mistakes.isEmpty else { throw EtcdFailure(mistakes.joined(separator: "\n")) }
    }

    private mutating func add(_ value: EtcdValue) throws(EtcdFailure) {
        try value.validate()
        guard let other = values.first(where: { $0.flag.name == value.flag.name }) else { return values.append(value) }
        // An environment or a file may have both spellings of a flag, to suit several versions of etcd.
        guard other.source == .commandLine || other.text != value.text else { return }
        let kind = other.source == .commandLine && value.source != .commandLine ? "environment variable" : "settings"
        throw EtcdFailure("conflicting \(kind): both \(other.origin) and \(value.origin) are set; remove one")
    }

    private mutating func displace(_ given: [EtcdValue], by path: String) throws(EtcdFailure) {
        for value in given where value.flag.restrictsAccess {
            guard !value.flag.isDefault(value.text), value.flag.isDefault(text(value.flag.name)) else { continue }
            throw EtcdFailure(
                "\(value.origin) restricts access, but \(path) replaces all flags and variables: move it into the file, or unset it")
        }
        if !given.isEmpty { warnings.append("ignored in favour of \(path): \(given.map(\.origin).joined(separator: ", "))") }
    }
}

extension EtcdFlag {
    /// False for flags that only the command line can have. Images set ETCD_VERSION, for example, and do not mean `--version`.
    var isSetting: Bool { !Self.program.contains { $0.name == name } }
}
