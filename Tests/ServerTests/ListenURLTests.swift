import Base
import Testing

@testable import Server

struct ListenURLTests {
    @Test func `a URL names the same place as in earlier releases`() {
        let places: [(String, ListenURL.Place?)] = [
            ("HTTP://Node_1:080/", .tcp(HostPort(host: "Node_1", port: 80))), ("https://[::1]:0", .tcp(HostPort(host: "::1", port: 0))),
            ("http://[fe80::1%25eth0]:1", .tcp(HostPort(host: "fe80::1%25eth0", port: 1))),
            ("unix://n1:7402", .socket(path: "n1:7402")), ("unix:relative", .socket(path: "relative")),
            ("unixs:///run/a b%41#c?d", .socket(path: "/run/a b%41#c?d")),
            ("http://host", nil), ("http://host:1/path", nil), ("http://host:65536", nil), ("unix://", nil), ("tcp://host:1", nil),
        ]
        for (url, place) in places { #expect(ListenURL(url)?.place == place, "\(url)") }
        #expect(ListenURL("unix://n1:7402")?.address == HostPort(host: "n1", port: 7402))
    }
}
