public import Base

/// `http://HOST:PORT` or `unix://PATH`; `https` and `unixs` add TLS.
/// URLComponents would cut a socket's path at `#` or `?`, and decode `%` in it.
public struct ListenURL: Sendable, Hashable, CustomStringConvertible {
    package enum Place: Hashable {
        case tcp(HostPort)
        case socket(path: String)
    }

    public let isSecure: Bool
    package var place: Place

    public init?(_ text: String) {
        let scheme = text.prefix { $0 != ":" }.lowercased()
        let rest = text.dropFirst(scheme.count + 1)
        isSecure = scheme.hasSuffix("s")
        switch scheme {
        case "http", "https":
            guard rest.hasPrefix("//"), let address = HostPort(text.bareAddress) else { return nil }
            place = .tcp(address)
        case "unix", "unixs":
            let path = rest.dropFirst(rest.hasPrefix("//") ? 2 : 0)
            guard !path.isEmpty, !path.utf8.contains(0) else { return nil }
            place = .socket(path: String(path))
        default: return nil
        }
    }

    /// A peer's socket has one too, because its file is named like an address: `unix://name:2380`.
    public var address: HostPort? {
        switch place {
        case .tcp(let address): address
        case .socket(let path): HostPort(path)
        }
    }

    /// Other hosts can reach it without TLS.
    public var isExposed: Bool { if case .tcp(let address) = place { !isSecure && !address.isLoopback } else { false } }

    public var socketPath: String? { if case .socket(let path) = place { path } else { nil } }

    public var description: String {
        switch place {
        case .tcp(let address): "\(isSecure ? "https" : "http")://\(address)"
        case .socket(let path): "\(isSecure ? "unixs" : "unix")://\(path)"
        }
    }

    /// As others reach it: `host` replaces a wildcard address.
    func advertised(at host: String) -> ListenURL {
        guard case .tcp(let address) = place, address.isUnspecified else { return self }
        var url = self
        url.place = .tcp(HostPort(host: host, port: address.port))
        return url
    }
}
