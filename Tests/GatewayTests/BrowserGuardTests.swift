import Base
import HTTP
import Testing

@testable import Gateway

@Suite("Which names and pages a gateway knows")
struct BrowserGuardTests {
    private let known = KnownAddresses(["127.0.0.1:8401", "db1.example:7401", "10.0.0.5:8402", "kv.example"])

    private func host(_ text: String) throws -> Authority { try #require(Authority(text)) }

    @Test("A host is known by its name or its number, on any port")
    func names() throws {
        for text in ["127.0.0.1:8401", "localhost", "[::1]:9", "10.9.9.9", "[fe80::1]:80", "DB1.example:8401", "kv.example"] {
            #expect(known.isName(try host(text)), "\(text)")
        }
        for text in ["evil.example", "127.0.0.1.evil.example:8401", "db1.example.", "example", "1.2.3", "localhost.evil.example"] {
            #expect(!known.isName(try host(text)), "\(text)")
        }
        for text in ["", ":80", "a b", "[::1", "a:b", "a:0", "a:99999", "::1", "user@host:x"] {
            #expect(Authority(text) == nil, "\(text)")
        }
    }

    @Test("A page may speak where it was served, and to the members that announced its address; the port counts")
    func origins() throws {
        func trusts(_ origin: String, _ text: String) throws -> Bool { known.trusts(Origin(origin), at: try host(text)) }
        #expect(try trusts("http://192.168.1.5:9000", "192.168.1.5:9000"), "a port that is forwarded")
        #expect(try trusts("https://kv.example", "kv.example"), "through a proxy")
        #expect(try trusts("http://10.0.0.5:8402", "10.0.0.6:8402"), "another member's page")
        #expect(try trusts("http://localhost:8401", "127.0.0.1:8403"))
        #expect(try trusts("http://192.168.1.5:8401", "192.168.1.5:8403"), "an address on the loopback, seen from elsewhere")
        for origin in [
            "http://127.0.0.2:8401", "http://localhost:3000", "http://127.0.0.1", "http://10.0.0.5:8401", "http://evil.example:8401",
            "null", "", "file://",
            "ftp://10.0.0.5:8402",
        ] {
            #expect(try !trusts(origin, "127.0.0.1:8403"), "\(origin)")
        }
    }

    private func refusal(of path: String, from origin: String, isSecure: Bool = false, names: [String] = []) -> String? {
        let asked = Asked(HTTPHead(method: "POST", target: path, fields: [("host", "127.0.0.1:7401")]))
        let reply = BrowserGuard(known: KnownAddresses(names))
            .refusal(of: asked, from: Origin(origin), isSecure: isSecure, checksHost: true) { nil }
        return reply?.body.utf8String
    }

    @Test(
        "The name that a refusal advises admits the proxy's page",
        arguments: ["http://localhost:8080", "http://kv.example", "https://kv.example", "https://[2001:db8::1]:8443"])
    func proxies(origin: String) throws {
        let words = try #require(refusal(of: "/v1/kv/get", from: origin)).split(separator: " ")
        let name = words[try #require(words.firstIndex(of: "--http-names")) + 1]
        #expect(refusal(of: "/v1/kv/get", from: origin, names: [String(name)]) == nil)
    }

    @Test("A refusal names no setting that would not help")
    func remedies() {
        #expect(refusal(of: "/v3/kv/range", from: "http://kv.example")?.contains("--cors") == true)
        #expect(refusal(of: "/v1/kv/get", from: "http://kv.example")?.contains("--cors") == false)
        #expect(refusal(of: "/v1/kv/get", from: "null")?.contains("--") == false)
        #expect(refusal(of: "/v1/kv/get", from: "http://kv.example", isSecure: true)?.contains("--") == false)
    }

    @Test("Pages at ports 80 and 443 of a name may speak only when the name was given with that port")
    func defaultPorts() throws {
        let origins = ["http://kv.example", "https://kv.example"]
        for (name, trusted) in [("kv.example", []), ("kv.example:80", [origins[0]]), ("kv.example:443", [origins[1]])] {
            let member = try host("kv.example:7401")
            #expect(origins.filter { KnownAddresses([name]).trusts(Origin($0), at: member) } == trusted, "\(name)")
        }
    }
}
