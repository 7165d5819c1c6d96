import Foundation
import Glibc

/// Consecutive free ports from `SWIFTWATER_FIRST_PORT` on, each handed out once. They lie below the ephemeral range, so no outgoing
/// connection can take one before it is bound.
public func freePorts(_ count: Int) throws -> [UInt16] {
    let range = try String(contentsOfFile: "/proc/sys/net/ipv4/ip_local_port_range", encoding: .utf8)
    let low = range.split(whereSeparator: \.isWhitespace).first.flatMap { Int($0) } ?? 32768
    let first = ProcessInfo.processInfo.environment["SWIFTWATER_FIRST_PORT"].flatMap { Int($0) }
    return try nextPort.withLock { next in
        if next == 0 { next = first ?? max(10_000, low - 2_000 - Int(getpid()) % 8 * 1_000) }
        var found: [UInt16] = []
        while found.count < count {
            guard next < low else { throw TestFailure("no free ports below \(low)") }
            found = canBind(UInt16(next)) ? found + [UInt16(next)] : []
            next += 1
        }
        return found
    }
}

private let nextPort = Locked(0)

private func canBind(_ port: UInt16) -> Bool {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
    return withUnsafePointer(to: &address) {
        $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0 }
    }
}
