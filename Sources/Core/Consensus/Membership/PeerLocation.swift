import Base

/// Where the other members reach a member.
public protocol PeerLocation {
    /// HOST:PORT; that of the first peer URL, if there is one.
    var address: String { get }
    /// As the operator gave them. Empty when the operator gave only an address.
    var peerURLs: [String] { get }
}

extension PeerLocation {
    /// What the transport dials: a URL, whose scheme decides on TLS, or HOST:PORT.
    public var endpoint: String { peerURLs.first ?? address }
    public var endpoints: [String] { peerURLs.isEmpty ? [address] : peerURLs }

    /// What to dial for this peer at `address`. A bare HOST:PORT would lose the TLS that its URLs ask for.
    public func endpoint(at address: String) -> String {
        let model = peerURLs.first { $0.endpointAddress == address } ?? endpoint
        guard !address.contains("/"), let scheme = ["https://", "unixs://"].first(where: model.hasPrefix) else { return address }
        return scheme + address
    }

    /// Whether both have a host and port in common. Names are not resolved.
    public func sharesAddress(with other: some PeerLocation) -> Bool {
        comparableAddresses.contains(where: other.comparableAddresses.contains)
    }

    var hostPorts: [HostPort] { endpoints.compactMap { HostPort($0.endpointAddress) } }
    private var comparableAddresses: [String] { endpoints.map { $0.endpointAddress.lowercased() } }
}

extension HostPort {
    /// A host name may stand for any address. It is not looked up: in Kubernetes, a pod's own name does not resolve yet when it starts.
    public func mayResolve(like other: HostPort) -> Bool {
        port == other.port && (host == other.host || (host + other.host).contains(where: \.isLetter))
    }

    /// Nil unless `url` is SCHEME://HOST:PORT, with a scheme that etcd accepts.
    public init?(url: String) {
        guard let scheme = ["http://", "https://", "unix://", "unixs://"].first(where: url.hasPrefix), Configuration.isURL(url) else {
            return nil
        }
        let rest = url.utf8.dropFirst(scheme.utf8.count)
        guard !"/?#@,".utf8.contains(where: rest.contains) else { return nil }
        self.init(String(decoding: rest, as: UTF8.self))
    }
}

extension String {
    /// HOST:PORT of a `PeerLocation.endpoint`.
    public var endpointAddress: String { HostPort(url: self)?.description ?? self }

    /// Unicode's category Cc, which never changes.
    fileprivate var hasControlCharacter: Bool { unicodeScalars.contains { $0.value < 0x20 || 0x7f...0x9f ~= $0.value } }
}

extension Configuration {
    /// The most peer URLs, and the most client URLs, of one member.
    public static let maxURLs = 32
    /// The longest DNS name.
    public static let maxNameBytes = 253

    public static func isName(_ text: String) -> Bool { 1...maxNameBytes ~= text.utf8.count && !text.hasControlCharacter }
    /// Whether a configuration may hold this text as a URL.
    public static func isURL(_ text: String) -> Bool { 1...512 ~= text.utf8.count && !text.hasControlCharacter }

    public static func arePeerURLs(_ urls: [String]) -> Bool { 1...maxURLs ~= urls.count && urls.allSatisfy { HostPort(url: $0) != nil } }
}
