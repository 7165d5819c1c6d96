import Base
import Logging

public enum LogStyle: String, CaseIterable, Sendable {
    case text, json
    /// The two layouts of zap, the library that writes etcd's log.
    case zap, zapConsole = "zap-console"
}

/// One line of a member's log.
struct LogLine: Hashable {
    var time = wallTimeText()
    var level: Logger.Level
    var message: String
    var fields: [String: String] = [:]
    /// FILE:LINE.
    var caller = #fileID

    /// With its newline.
    func text(in style: LogStyle, of member: String) -> String {
        let fields = fields.sorted { $0.key < $1.key }
        switch style {
        case .json:
            let head = [("time", time), ("level", level.rawValue), ("member", member), ("message", message)]
            return JSONText.object(head.map { ($0, .string($1)) } + fields.map { ($0, Self.json($1)) }).text + "\n"
        case .zap:
            let head = [("level", zapLevel), ("ts", time), ("caller", caller), ("msg", message)]
            return JSONText.object(head.map { ($0, .string($1)) } + fields.map { ($0, Self.json($1)) }).text + "\n"
        case .zapConsole:
            let tail = fields.isEmpty ? "" : "\t" + JSONText.object(fields.map { ($0, Self.json($1)) }).text
            return "\(time)\t\(zapLevel)\t\(caller)\t\(Self.quoted(message) { $0 < 0x20 })\(tail)\n"
        case .text:
            // A message may quote a client, which must not forge a line. A member's last words may have several.
            let message = level == .critical ? message : Self.quoted(message) { $0 < 0x20 }
            let pairs = fields.map { name, value in " \(name)=" + Self.quoted(value) { $0 <= 0x20 || "\"=".utf8.contains($0) } }
            return "\(time) \(level.rawValue) \(member): \(message)\(pairs.joined())\n"
        }
    }

    /// Never "fatal": Bitnami's image deletes the data directory when it reads that level.
    private var zapLevel: String {
        switch level {
        case .trace, .debug: "debug"
        case .info, .notice: "info"
        case .warning: "warn"
        case .error, .critical: "error"
        }
    }

    /// RFC 5424, table 2.
    var syslogSeverity: Int {
        switch level {
        case .trace, .debug: 7
        case .info: 6
        case .notice: 5
        case .warning: 4
        case .error: 3
        case .critical: 2
        }
    }

    /// An id has sixteen hexadecimal digits, and stays text even when none of them is a letter.
    private static func json(_ value: String) -> JSONText {
        if value.count < 16, let number = Int64(value), "\(number)" == value { return .integer(number) }
        return Bool(value).map { .bool($0) } ?? .string(value)
    }

    private static func quoted(_ text: String, ifAny isSpecial: (UInt8) -> Bool) -> String {
        text.isEmpty || text.utf8.contains(where: isSpecial) ? JSONText.string(text).text : text
    }
}
