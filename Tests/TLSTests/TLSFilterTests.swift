import Base
import COpenSSL
import EventLoop
import Foundation
import Testing

@testable import TLS

/// Certificates of one authority, in a directory of their own.
private struct Authority {
    let directory: URL

    init() throws {
        directory = FileManager.default.temporaryDirectory.appending(path: "tls-\(UInt64.random(in: 0 ... .max))")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        try write(CertificateMaker.authority("test", days: 10), "ca")
    }

    func remove() throws { try FileManager.default.removeItem(at: directory) }

    private func path(_ file: String) -> String { directory.appending(path: file).path }

    private func write(_ pair: CertificateMaker.Pair, _ name: String) throws {
        try pair.certificate.write(toFile: path("\(name).crt"), atomically: true, encoding: .utf8)
        try pair.key.write(toFile: path("\(name).key"), atomically: true, encoding: .utf8)
    }

    func make(_ name: String, _ purpose: CertificateMaker.Purpose, days: Int = 10) throws -> Credentials {
        let own = CertificateMaker.Pair(
            certificate: try String(contentsOfFile: path("ca.crt"), encoding: .utf8),
            key: try String(contentsOfFile: path("ca.key"), encoding: .utf8))
        try write(CertificateMaker(own).sign(name, for: purpose, days: days), name)
        return try Credentials(CredentialFiles(certificate: path("\(name).crt"), key: path("\(name).key"), authorities: path("ca.crt")))
    }

    func nobody() throws -> Credentials {
        try Credentials(CredentialFiles(certificate: nil, key: nil, authorities: path("ca.crt")))
    }
}

/// Two filters that are each other's wire. What either has read is kept.
private final class Wires {
    let server: TLSFilter
    let client: TLSFilter
    private var toServer: [UInt8] = []
    private var toClient: [UInt8] = []
    private(set) var heard: (server: [UInt8], client: [UInt8]) = ([], [])
    /// How many bytes the wire brings at once.
    var pieceBytes = Int.max
    /// Changes what the wire carries; by the place in all that was ever sent.
    var spoil: ((Int, UInt8) -> UInt8) = { _, byte in byte }
    private(set) var carried = 0
    /// Whether the client reads what has come.
    var clientReads = true

    init(_ server: TLSFilter, _ client: TLSFilter) {
        (self.server, self.client) = (server, client)
        server.toWire = { [unowned self] wire in toClient += wire.withUnsafeBytes { Array($0) } }
        client.toWire = { [unowned self] wire in toServer += wire.withUnsafeBytes { Array($0) } }
        server.begin()
        client.begin()
    }

    /// Until both have said and heard everything.
    func exchange() throws(FilterFailure) {
        while !toServer.isEmpty || !toClient.isEmpty {
            try carry(&toServer, to: server, isWanted: true) { heard.server += $0 }
            try carry(&toClient, to: client, isWanted: clientReads) { heard.client += $0 }
        }
    }

    func resume() throws(FilterFailure) {
        clientReads = true
        try client.receive([UInt8]().span.bytes, whileWanted: { true }) { heard.client += $0.withUnsafeBytes { Array($0) } }
    }

    private func carry(
        _ wire: inout [UInt8], to filter: TLSFilter, isWanted: Bool, _ take: ([UInt8]) -> Void
    ) throws(FilterFailure) {
        let piece = wire.prefix(pieceBytes).enumerated().map { spoil(carried + $0.offset, $0.element) }
        wire.removeFirst(piece.count)
        carried += piece.count
        guard !piece.isEmpty else { return }
        try filter.receive(piece.span.bytes, whileWanted: { isWanted }) { plain in take(plain.withUnsafeBytes { Array($0) }) }
    }
}

extension TLSFilter {
    fileprivate func say(_ bytes: [UInt8]) { send(bytes.span.bytes) }
}

/// Runs `body` on a loop of its own, as connections do.
private func onLoop(_ body: @escaping @Sendable (Loop) throws -> Void) async throws {
    let thread = LoopThread(name: "test")
    thread.start()
    defer { thread.stop() }
    let loop = thread.loop
    try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Void, any Error>) in
        loop.perform { continuation.resume(with: Result { try body(loop) }) }
    }
}

@Suite("TLS between a connection and the wire")
struct TLSFilterTests {
    @Test("Bytes come through as they were, however the wire cuts them", arguments: [1, 7, 1000, Int.max])
    func whole(pieceBytes: Int) async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["127.0.0.1"]))
        let ann = try authority.make("ann", .client)
        try await onLoop { loop in
            let wires = Wires(.server(member, on: loop), .client(ann, to: "127.0.0.1", on: loop))
            wires.pieceBytes = pieceBytes
            let question = (0..<(pieceBytes == 1 ? 2_000 : 300_000)).map { UInt8(truncatingIfNeeded: $0 * 7) }
            // Before the two have greeted each other: it waits.
            wires.client.say(question)
            try wires.exchange()
            #expect(wires.heard.server == question)
            #expect(wires.server.peer?.name == "ann" && wires.server.peer?.mayServe == false)
            #expect(wires.client.peer?.name == "n1" && wires.client.peer?.mayServe == true)
            wires.server.say(question + [1])
            wires.server.endWriting()
            try wires.exchange()
            #expect(wires.heard.client == question + [1] && wires.client.hasEnded && !wires.server.hasEnded)
        }
    }

    @Test("A client resumes its session, and is still known by its certificate")
    func resumed() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["127.0.0.1"]))
        let ann = try authority.make("ann", .client)
        try await onLoop { loop in
            var earlier: TLSFilter?
            for round in 0..<3 {
                let wires = Wires(.server(member, on: loop), .client(ann, to: "127.0.0.1", after: earlier, on: loop))
                earlier = wires.client
                try wires.exchange()
                #expect(wires.server.isResumed == (round > 0) && wires.server.peer?.name == "ann")
            }
        }
    }

    @Test("Who does not want to read for now gets it later, and all of it")
    func later() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["localhost"]))
        let nobody = try authority.nobody()
        try await onLoop { loop in
            let wires = Wires(.server(member, on: loop), .client(nobody, to: "localhost", on: loop))
            try wires.exchange()
            #expect(wires.server.peer == nil)
            wires.clientReads = false
            for byte in UInt8(0)..<100 {
                wires.server.say(Array(repeating: byte, count: 1_000))
                try wires.exchange()
            }
            #expect(wires.heard.client == [])
            try wires.resume()
            #expect(wires.heard.client == (UInt8(0)..<100).flatMap { Array(repeating: $0, count: 1_000) })
        }
    }

    @Test("Records that OpenSSL has read ahead are delivered though nothing more comes")
    func readAhead() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["localhost"]))
        let nobody = try authority.nobody()
        try await onLoop { loop in
            let wires = Wires(.server(member, on: loop), .client(nobody, to: "localhost", on: loop))
            try wires.exchange()
            for byte in UInt8(0)..<3 { wires.client.say([byte]) }
            wires.client.endWriting()
            try wires.exchange()
            #expect(wires.heard.server == [0, 1, 2] && wires.server.hasEnded)
        }
    }

    @Test("A peer may change its keys as often as it likes, but not in a flood")
    func keyUpdates() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["localhost"]))
        let nobody = try authority.nobody()
        try await onLoop { loop in
            let wires = Wires(.server(member, on: loop), .client(nobody, to: "localhost", on: loop))
            func update(times: Int) throws(FilterFailure) {
                for _ in 0..<times {
                    SSL_key_update(wires.client.connection, SSL_KEY_UPDATE_NOT_REQUESTED)
                    wires.client.say([1])
                }
                try wires.exchange()
            }
            try wires.exchange()
            for _ in 0..<3 { try update(times: 32) }
            #expect(wires.heard.server.count == 96)
            #expect(throws: FilterFailure("too many messages after the handshake")) { try update(times: 33) }
        }
    }

    @Test("A wire that changes a byte is found out: nothing wrong is ever read")
    func spoilt() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["127.0.0.1"]))
        let ann = try authority.make("ann", .client)
        try await onLoop { loop in
            let question = Array("a question".utf8)
            var carried = 3_000
            var found = 0
            var place = 0
            while place < carried {
                let wires = Wires(.server(member, on: loop), .client(ann, to: "127.0.0.1", on: loop))
                wires.spoil = { at, byte in at == place ? byte ^ UInt8(1 + place % 255) : byte }
                wires.client.say(question)
                do {
                    try wires.exchange()
                    wires.server.say(question)
                    try wires.exchange()
                } catch {
                    found += 1
                }
                #expect([[], question].contains(wires.heard.server) && [[], question].contains(wires.heard.client))
                if wires.heard.client == question { carried = min(carried, wires.carried) }
                place += 3
            }
            // Some bytes may be changed without harm, such as the version that a record names.
            #expect(found > place / 3 * 9 / 10)
        }
    }

    @Test("Certificates of another authority, for another host and out of date are refused, and the reason is told")
    func refused() async throws {
        let (authority, other) = (try Authority(), try Authority())
        defer { #expect(throws: Never.self) { for each in [authority, other] { try each.remove() } } }
        let member = try authority.make("n1", .member(hosts: ["127.0.0.1"]))
        let old = try authority.make("n2", .member(hosts: ["127.0.0.1"]), days: -1)
        let (ann, eve) = (try authority.make("ann", .client), try other.make("eve", .client))
        let past = try authority.make("bob", .client, days: -1)
        try await onLoop { loop in
            func reason(_ server: Credentials, _ client: Credentials, to host: String = "127.0.0.1") -> String {
                let wires = Wires(.server(server, on: loop), .client(client, to: host, on: loop))
                do {
                    try wires.exchange()
                    return "accepted"
                } catch {
                    return error.reason
                }
            }
            #expect(reason(member, ann) == "accepted")
            #expect(reason(member, ann, to: "10.0.0.1").contains("IP address mismatch"))
            #expect(reason(member, ann, to: "example.com").contains("hostname mismatch"))
            #expect(reason(member, eve).contains("certificate is not accepted"))
            #expect(reason(old, ann).contains("certificate has expired"))
            #expect(reason(member, past).contains("certificate has expired"))
            // A client's certificate is none to serve with.
            #expect(reason(ann, ann).contains("certificate is not accepted"))
        }
    }

    @Test("A server takes plain text where that is allowed, and says what is wrong where it is not")
    func plain() async throws {
        let authority = try Authority()
        defer { #expect(throws: Never.self) { try authority.remove() } }
        let member = try authority.make("n1", .member(hosts: ["127.0.0.1"]))
        try await onLoop { loop in
            let request = Array("GET / HTTP/1.1\r\n\r\n".utf8)
            let tolerant = TLSFilter.server(member, takesPlain: true, on: loop)
            var heard: [UInt8] = []
            try tolerant.receive(request.span.bytes, whileWanted: { true }) { heard += $0.withUnsafeBytes { Array($0) } }
            #expect(heard == request && tolerant.isPlain)
            let strict = TLSFilter.server(member, on: loop)
            #expect(throws: FilterFailure("it does not speak TLS")) {
                try strict.receive(request.span.bytes, whileWanted: { true }) { _ in }
            }
        }
    }
}
