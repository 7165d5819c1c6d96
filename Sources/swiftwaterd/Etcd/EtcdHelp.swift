import Platform
import Server
import Wire

/// The output of `etcd --help` and `etcd --version`.
enum EtcdHelp {
    static let product = "Swiftwater \(softwareVersion), compatible with etcd \(Wire.Etcd.version)"

    /// Installers parse the first line.
    static let version = "etcd Version: \(Wire.Etcd.version)\nSwiftwater Version: \(softwareVersion)"

    static var text: String {
        let introduction = """
            \(product).

            Usage:
              etcd [flags]
              swiftwaterd etcd [flags]

            Every setting is also an environment variable: --data-dir is ETCD_DATA_DIR. Do not set both.
            Lists are comma-separated. To turn a switch off, write --flag=false.
            """
        let honoured = EtcdFlag.sections.map { section($0.title, $0.flags.map(entry)) }
        let ignored = EtcdFlag.ignored.map { section("Ignored (\($0[0].explanation))", $0.map(synopsis)) }
        let refused = EtcdFlag.refused.map { section("Refused (\($0[0].explanation))", $0.map(synopsis)) }
        let native = section("Additional variables (see swiftwaterd --help)", Translation.nativeOnly.map(Setting.variable(for:)))
        return [[introduction], honoured, [native], ignored, refused].joined().joined(separator: "\n\n")
    }

    private static func section(_ title: String, _ entries: [String]) -> String { "\(title):\n  " + entries.joined(separator: "\n  ") }

    private static func entry(_ flag: EtcdFlag) -> String {
        // The web settings keep etcd's `*` only to recognize it.
        let hasDefault = !["", "*"].contains(flag.defaultValue)
        return "\(synopsis(flag))\n      \(flag.explanation)" + (hasDefault ? " Default: \(flag.defaultValue)" : "")
    }

    private static func synopsis(_ flag: EtcdFlag) -> String {
        let value =
            switch flag.kind {
            case .bool, .untyped: ""
            case .text: flag.name.hasSuffix("-file") || flag.name.hasSuffix("-dir") ? " PATH" : " VALUE"
            case .unsigned, .integer: " NUMBER"
            case .duration: " DURATION"
            case .list: " LIST"
            case .urls: " URLS"
            case .choice(let choices): " " + choices.joined(separator: "|")
            }
        return "--\(flag.name)\(value)"
    }
}
