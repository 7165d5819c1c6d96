/// HOST:PORT: a name, an IPv4 address, or an IPv6 address in brackets.
public struct HostPort: Sendable, Hashable, CustomStringConvertible {
    public var host: String
    public var port: UInt16

    public init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Nil when `text` is no HOST:PORT.
    @_disfavoredOverload
    public init?(_ text: String) {
        do { try self.init(parsing: text, mayBeAnyPort: true) } catch { return nil }
    }

    /// Why a text is not `HOST:PORT`.
    public enum Failure: Error, Equatable {
        case noPort(String)
        case badPort(String)
        case noHost(String)
        /// An IPv6 address without its brackets: which colon would begin the port?
        case bareIPv6(String)
        case empty
    }

    /// Reads `HOST:PORT` or `[IPv6]:PORT`. Port 0 is any that is free.
    public init(parsing text: String, mayBeAnyPort: Bool = false) throws(Failure) {
        let host: Substring
        let rest: Substring
        if text.hasPrefix("["), let end = text.firstIndex(of: "]") {
            host = text[text.index(after: text.startIndex)..<end]
            rest = text[text.index(after: end)...]
            guard rest.hasPrefix(":") else { throw .noPort(text) }
            guard host.contains(":") else { throw .noHost(text) }
        } else {
            guard let colon = text.lastIndex(of: ":") else { throw text.isEmpty ? .empty : .noPort(text) }
            host = text[..<colon]
            rest = text[colon...]
            if host.contains(":") { throw .bareIPv6(text) }
        }
        guard !host.isEmpty, !host.contains(where: \.isWhitespace) else { throw .noHost(text) }
        let digits = rest.dropFirst()
        guard digits.allSatisfy({ $0.isASCII && $0.isNumber }), let port = UInt16(digits), port > 0 || mayBeAnyPort else {
            throw .badPort(text)
        }
        self.init(host: String(host), port: port)
    }

    /// Reads `HOST:PORT,HOST:PORT,…`; one named twice counts once.
    public static func list(_ text: String) throws(Failure) -> [HostPort] {
        var addresses: [HostPort] = []
        for part in text.split(separator: ",") {
            let address = try HostPort(parsing: part.trimmed)
            if !addresses.contains(address) { addresses.append(address) }
        }
        guard !addresses.isEmpty else { throw .empty }
        return addresses
    }

    /// Whether it stands for all addresses of a machine: one to listen at, and none at which others find anybody.
    public var isUnspecified: Bool { ["0.0.0.0", "::"].contains(host) }

    /// Whether nobody on another machine can reach it.
    public var isLoopback: Bool { host == "localhost" || host == "::1" || host.hasPrefix("127.") }

    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}

extension HostPort.Failure: CustomStringConvertible {
    public var description: String {
        switch self {
        case .noPort(let text): "'\(text)' has no port: write HOST:PORT, as in 127.0.0.1:7401"
        case .badPort(let text): "'\(text)' does not end in a port between 1 and 65535"
        case .noHost(let text): "'\(text)' has no host: write HOST:PORT, as in 127.0.0.1:7401"
        case .bareIPv6(let text): "'\(text)' has too many colons: put an IPv6 address in brackets, as in [::1]:7401"
        case .empty: "no endpoint is given: write HOST:PORT, as in 127.0.0.1:7401"
        }
    }
}

/// One member of `--initial-cluster`.
public struct NamedAddress: Sendable, Hashable {
    public var name: String
    public var address: HostPort

    public init(name: String, address: HostPort) {
        self.name = name
        self.address = address
    }

    /// Nil when `text` is no NAME=HOST:PORT.
    public init?(_ text: String) {
        guard let sign = text.firstIndex(of: "="), let address = HostPort(String(text[text.index(after: sign)...]).bareAddress)
        else { return nil }
        self.init(name: String(text[..<sign]), address: address)
    }
}

extension String {
    /// A typed address without surrounding blanks and, if it is an HTTP or HTTPS URL, without its scheme and trailing slash.
    public var bareAddress: String {
        let text = trimmed
        guard let scheme = ["http://", "https://"].first(where: { text.lowercased().hasPrefix($0) }) else { return text }
        return String(text.dropFirst(scheme.count).dropLast(text.hasSuffix("/") ? 1 : 0))
    }

    /// HOST of HOST:PORT.
    public var withoutPort: Substring { self[..<(lastIndex(of: ":") ?? endIndex)] }
}
