/// Reads etcd's configuration file (`server/embed/config.go`), whose keys and values differ in places from the flags.
struct EtcdConfigFile {
    private(set) var values: [EtcdValue] = []
    private(set) var warnings: [String] = []
    private let path: String
    private var unknownKeys: [String] = []

    /// The prefixes that may turn a section's key into the name of a flag, in the order in which they are tried.
    private static let sections = [
        "client-transport-security": ["", "client-", "client-cert-", "trusted-"],
        "peer-transport-security": ["peer-", "peer-cert-", "peer-trusted-", ""],
        "socket-options": ["socket-"],
        "discovery-config": ["discovery-"],
    ]

    init(_ path: String) throws(EtcdFailure) {
        self.path = path
        let documents: [[SettingsFile.Entry]]
        do { documents = try SettingsFile.documents(at: path) } catch { throw EtcdFailure(error.lines.joined(separator: "\n")) }
        if let extra = documents.dropFirst().joined().first {
            throw failure(extra, "is in a second YAML document: remove the `---` above it")
        }
        for entry in effective(documents.first ?? []) {
            if let prefixes = Self.sections[entry.key] {
                try read(section: entry, prefixes)
            } else {
                try read(entry, as: EtcdFlag.named(entry.key.replacing("catch-up", with: "catchup")))
            }
        }
        if !unknownKeys.isEmpty { warnings.append("unknown keys in \(path) are ignored: \(unknownKeys.joined(separator: ", "))") }
    }

    /// As in etcd, keys ignore case, `<<` merges another mapping, the last duplicate wins, and a null leaves the default.
    private mutating func effective(_ entries: [SettingsFile.Entry]) -> [SettingsFile.Entry] {
        var (merged, own): ([SettingsFile.Entry], [SettingsFile.Entry]) = ([], [])
        for var entry in entries {
            if entry.key == "<<", case .mapping(let inherited) = entry.value {
                merged += effective(inherited)
                continue
            }
            entry.key = entry.key.lowercased()
            if let earlier = own.firstIndex(where: { $0.key == entry.key }) {
                warnings.append("\(path):\(entry.line): duplicate key \(entry.key.quoted) replaces line \(own.remove(at: earlier).line)")
            }
            own.append(entry)
        }
        let nulls: [SettingsFile.Value] = [.nothing, .text("Null"), .text("NULL")]
        return (merged.filter { entry in !own.contains { $0.key == entry.key } } + own).filter { !nulls.contains($0.value) }
    }

    private mutating func read(section: SettingsFile.Entry, _ prefixes: [String]) throws(EtcdFailure) {
        guard case .mapping(let entries) = section.value else { throw failure(section, "must contain indented keys") }
        for var entry in effective(entries) {
            // A key that was indented by mistake, such as force-new-cluster, has no effect in etcd and must not gain one.
            let names = prefixes.filter { !$0.isEmpty || entry.key.hasSuffix("key-file") || EtcdFlag.mayRestrictAccess(entry.key) }
            let flag = names.compactMap { EtcdFlag.named($0 + entry.key) }.first
            entry.key = "\(section.key).\(entry.key)"
            try read(entry, as: flag)
        }
    }

    private mutating func read(_ entry: SettingsFile.Entry, as flag: EtcdFlag?) throws(EtcdFailure) {
        guard let flag, flag.isSetting else { return try skip(entry) }
        // etcd 3.6 overlooks this key, whatever its value.
        if flag.name == "enable-v2", !entry.value.isSwitch(for: flag) { return unknownKeys.append(entry.key.quoted) }
        let takesList = flag.kind == .list || flag.kind == .urls
        let text: String
        switch entry.value {
        case .text(let scalar): text = Self.flagSyntax(of: scalar, flag)
        case .list(let items) where takesList: text = items.joined(separator: ",")
        default: throw failure(entry, takesList ? "takes a string or a list of strings" : "takes one value")
        }
        // Only for these does an empty string differ from the default.
        guard !text.isEmpty || ["auth-token", "initial-cluster"].contains(flag.name) else { return }
        values.append(EtcdValue(flag: flag, spelling: entry.key, text: text, source: .file("\(path):\(entry.line)")))
    }

    private mutating func skip(_ entry: SettingsFile.Entry) throws(EtcdFailure) {
        guard entry.key != "<<" else { throw failure(entry, "takes one mapping") }
        let isOff = [.text(""), .text("false"), .list([]), .mapping([])].contains(entry.value)
        guard isOff || entry.key.hasPrefix("discovery-") || !EtcdFlag.mayRestrictAccess(entry.key) else {
            throw failure(entry, "is unknown and may be meant to restrict access: correct or remove it")
        }
        unknownKeys.append(entry.key.quoted)
    }

    /// The file has YAML 1.1's booleans, numbers such as 8e9, and durations in nanoseconds.
    fileprivate static func flagSyntax(of scalar: String, _ flag: EtcdFlag) -> String {
        let number = GoSyntax.integer(scalar) ?? Double(scalar).flatMap { Int(exactly: $0) }
        switch flag.kind {
        case .bool where ["y", "yes", "on"].contains(scalar.lowercased()): return "true"
        case .bool where ["n", "no", "off"].contains(scalar.lowercased()): return "false"
        case .integer, .unsigned: return number.map { "\($0)" } ?? scalar
        case .duration: return number.map { "\($0)ns" } ?? scalar
        // Programs that rewrite YAML turn a bare `off` into `false`.
        default: return flag.defaultValue == "off" && scalar == "false" ? "off" : scalar
        }
    }

    private func failure(_ entry: SettingsFile.Entry, _ problem: String) -> EtcdFailure {
        EtcdFailure("\(path):\(entry.line): \(entry.key.quoted) \(problem)")
    }
}

extension SettingsFile.Value {
    fileprivate func isSwitch(for flag: EtcdFlag) -> Bool {
        if case .text(let scalar) = self { GoSyntax.bool(EtcdConfigFile.flagSyntax(of: scalar, flag)) != nil } else { false }
    }
}
