import COpenSSL
import EventLoop
import Glibc

/// The hosts that a certificate names (RFC 5280, 4.2.1.6).
public struct AlternativeNames: Hashable, Sendable {
    public private(set) var addresses: [String] = []
    /// In lower case. A wildcard begins with `*.`.
    public private(set) var domains: [String] = []

    init(_ certificate: OpaquePointer) {
        guard let names = OpaquePointer(X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil)) else { return }
        defer { GENERAL_NAMES_free(names) }
        for place in 0..<OPENSSL_sk_num(names) {
            let name = OPENSSL_sk_value(names, place).assumingMemoryBound(to: GENERAL_NAME.self).pointee
            if name.type == GEN_DNS, let text = name.d.dNSName?.pointee {
                domains.append(String(decoding: UnsafeBufferPointer(start: text.data, count: Int(text.length)), as: UTF8.self).lowercased())
            } else if name.type == GEN_IPADD, let bytes = name.d.iPAddress?.pointee, bytes.length == 4 || bytes.length == 16 {
                var text = [UInt8](repeating: 0, count: 64)
                inet_ntop(bytes.length == 4 ? AF_INET : AF_INET6, bytes.data, &text, 64)
                addresses.append(String(decoding: text.prefix { $0 != 0 }, as: UTF8.self))
            }
        }
    }

    /// A wildcard stands for one label (RFC 6125, 6.4.3).
    public func isValid(for host: String) -> Bool {
        if let address = SocketAddress(numeric: host, port: 0) { return addresses.contains(address.host) }
        let name = host.lowercased()
        return domains.contains(name) || domains.contains("*\(name.drop { $0 != "." })")
    }

    /// A wildcard stands for any number of labels, as in etcd's check of a peer's address.
    public func covers(_ domain: String) -> Bool {
        let name = domain.lowercased().dropLast(domain.hasSuffix(".") ? 1 : 0)
        return domains.contains { $0.hasPrefix("*.") ? name.hasSuffix($0.dropFirst()) : name == $0 }
    }
}

extension TLSFilter {
    public var peerNames: AlternativeNames? { SSL_get0_peer_certificate(connection).map(AlternativeNames.init) }
}
