import CUV
import Glibc

extension SocketAddress {
    /// The IPv4 address itself, where a dual-stack socket reports it as `::ffff:a.b.c.d`.
    var unmapped: SocketAddress {
        let prefix = "::ffff:"
        guard isIPv6, host.hasPrefix(prefix), host.contains(".") else { return self }
        return SocketAddress(numeric: String(host.dropFirst(prefix.count)), port: port) ?? self
    }

    /// The names that this loop has already resolved to this host.
    public func knownNames(on loop: Loop) -> [String] { loop.resolver.names(of: host) }

    /// A reverse lookup. Blocks the thread.
    public func lookUpName() -> String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(NI_MAXHOST)) { name in
            let failure = withSocketAddress { getnameinfo($0, $1, name.baseAddress, socklen_t(name.count), nil, 0, NI_NAMEREQD) }
            return failure == 0 ? String(cString: name.baseAddress!) : nil
        }
    }

    /// A forward lookup. Blocks the thread.
    public func isAddress(of name: String) -> Bool { (try? resolveNow(name, port: 0))?.contains { $0.host == host } ?? false }
}
