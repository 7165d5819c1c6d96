import FoundationEssentials
import Glibc

/// The IPv4 address of the interface that has the default route.
func defaultRouteAddress() -> String? {
    // Columns: interface, destination, gateway, flags, references, use, metric, mask.
    let table = (try? String(contentsOfFile: "/proc/net/route", encoding: .utf8)) ?? ""
    let routes = table.split(separator: "\n").map { $0.split(separator: "\t") }
    var interfaces: UnsafeMutablePointer<ifaddrs>?
    guard let route = routes.first(where: { $0.count > 7 && $0[7] == "00000000" }), getifaddrs(&interfaces) == 0, let interfaces else {
        return nil
    }
    defer { freeifaddrs(interfaces) }
    for interface in sequence(first: interfaces.pointee, next: { $0.ifa_next?.pointee })
    where String(cString: interface.ifa_name) == route[0] {
        guard let address = interface.ifa_addr, address.pointee.sa_family == AF_INET else { continue }
        return address.withMemoryRebound(to: sockaddr_in.self, capacity: 1) { String(cString: inet_ntoa($0.pointee.sin_addr)) }
    }
    return nil
}
