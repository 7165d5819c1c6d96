import Base
import Client
import Files
import FoundationEssentials
import Glibc

/// A member's process on this machine, as proc(5) describes it.
struct LocalProcess {
    private let directory: String

    /// Considers only etcd and swiftwaterd, because the listener could also be a proxy or a tunnel.
    init?(listeningAt endpoint: Endpoint) {
        let sockets = Self.listeners(at: endpoint)
        guard !sockets.isEmpty else { return nil }
        let files = FileManager.default
        func entries(_ path: String) -> [String] { ((try? files.contentsOfDirectory(atPath: path)) ?? []).map { "\(path)/\($0)" } }
        let found = entries("/proc").first { process in
            let name = Self.text("\(process)/comm")
            return (name.hasPrefix("etcd") || name.hasPrefix("swiftwaterd"))
                && entries("\(process)/fd").contains { sockets.contains((try? files.destinationOfSymbolicLink(atPath: $0)) ?? "") }
        }
        guard let found else { return nil }
        directory = found
    }

    /// Nil once the process has exited.
    var sample: MemberUsage.Sample? {
        // The fields after the name begin with the third.
        let fields = Self.text("\(directory)/stat").split(separator: ")").last?.split(separator: " ") ?? []
        func field(_ number: Int) -> Double? { fields.dropFirst(number - 3).first.flatMap { Double($0) } }
        let rows = Self.rows("\(directory)/status") + Self.rows("\(directory)/io")
        func value(_ name: Substring) -> Double? { rows.first { $0.count > 1 && $0[0] == name }.flatMap { Double($0[1]) } }
        guard let user = field(14), let system = field(15), let resident = value("VmRSS:") else { return nil }
        return MemberUsage.Sample(
            startTime: field(22), cpuSeconds: (user + system) / Double(sysconf(Int32(_SC_CLK_TCK))), memory: resident * 1024,
            anonymous: value("RssAnon:").map { $0 * 1024 }, diskWrites: value("write_bytes:"))
    }

    /// The link targets of the sockets that accept connections for `endpoint`.
    private static func listeners(at endpoint: Endpoint) -> [String] {
        let hosts =
            (endpoint.host == "localhost" ? ["127.0.0.1", "::1"] : [endpoint.host]) + (endpoint.isLoopback ? ["0.0.0.0", "::"] : [])
        func hex(_ number: some FixedWidthInteger) -> String {
            String((1 << number.bitWidth) | UInt64(number), radix: 16).dropFirst().uppercased()
        }
        let addresses: [Substring] = hosts.compactMap { host in
            var words = [UInt32](repeating: 0, count: host.contains(":") ? 4 : 1)
            guard inet_pton(host.contains(":") ? AF_INET6 : AF_INET, host, &words) == 1 else { return nil }
            return "\(words.map { hex($0) }.joined()):\(hex(endpoint.port))"
        }
        // The kernel lists listening sockets first, so the rest of a long table is skipped.
        var sockets: [String] = []
        for path in ["/proc/net/tcp", "/proc/net/tcp6"] {
            for line in text(path).utf8.split(separator: 10).dropFirst() {
                let fields: [Substring] = Substring(line).split(separator: " ")
                guard fields.count > 9, fields[3] == "0A" else { break }
                if addresses.contains(fields[1]) { sockets.append("socket:[\(fields[9])]") }
            }
        }
        return sockets
    }

    private static func rows(_ path: String) -> [[Substring]] {
        text(path).split(separator: "\n").map { $0.split { $0 == " " || $0 == "\t" } }
    }

    private static func text(_ path: String) -> String { String(decoding: (try? File.read(path, upTo: 128 << 10)) ?? [], as: UTF8.self) }
}
