import Base
import EventLoop

/// Prometheus' text format (exposition format 0.0.4).
struct MetricsPage {
    typealias Labels = [String: String]
    enum Kind: String { case gauge, counter, histogram }

    /// Stands before each name.
    let prefix: String
    private(set) var text = ""

    private static let bounds = Durations.bounds.map { "\(Double($0.nanoseconds) / 1e9)" } + ["+Inf"]

    init(prefix: String) { self.prefix = prefix }

    /// Leaves out a value that is not known.
    mutating func add(_ name: String, _ kind: Kind, _ help: String, _ value: (some Numeric)?) {
        if let value { add(name, kind, help, each: [(Labels(), value)]) }
    }

    mutating func add(_ name: String, _ kind: Kind, _ help: String, each series: [(Labels, some Numeric)]) {
        if !series.isEmpty { addHead(name, kind, help) }
        for (labels, value) in series { addSample(name, Self.pairs(labels), value) }
    }

    mutating func add(_ name: String, _ help: String, _ durations: Durations) { add(name, help, each: [(Labels(), durations)]) }

    mutating func add(_ name: String, _ help: String, each series: [(Labels, Durations)]) {
        if !series.isEmpty { addHead(name, .histogram, help) }
        for (labels, durations) in series {
            let pairs = Self.pairs(labels)
            var count: UInt64 = 0
            for (bound, own) in zip(Self.bounds, durations.counts) {
                count += own
                addSample(name + "_bucket", pairs + ["le=\"\(bound)\""], count)
            }
            addSample(name + "_sum", pairs, durations.seconds)
            addSample(name + "_count", pairs, count)
        }
    }

    private mutating func addHead(_ name: String, _ kind: Kind, _ help: String) {
        text += "# HELP \(prefix)\(name) \(help)\n# TYPE \(prefix)\(name) \(kind.rawValue)\n"
    }

    private mutating func addSample(_ name: String, _ pairs: [String], _ value: some Numeric) {
        text += "\(prefix)\(name)\(pairs.isEmpty ? "" : "{\(pairs.joined(separator: ","))}") \(value)\n"
    }

    private static func pairs(_ labels: Labels) -> [String] {
        labels.sorted { $0.key < $1.key }.map { name, value in "\(name)=\"\(escaped(value))\"" }
    }

    /// Works on bytes: a quote followed by a combining mark, or a line feed after a carriage return, is no `Character` of its own.
    private static func escaped(_ value: String) -> String {
        var bytes: [UInt8] = []
        for byte in value.utf8 {
            switch Unicode.Scalar(byte) {
            case "\n": bytes += #"\n"#.utf8
            case "\\", "\"": bytes += [UInt8(ascii: "\\"), byte]
            default: bytes.append(byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
