import Base
import Client
import EventLoop
import TLS

/// A member's /metrics page.
struct ScrapedMetrics {
    private let lines: [ArraySlice<UInt8>]

    private static let timeout = Interval.seconds(2)
    private static let maxBytes = 8 << 20

    /// Nil unless the HTTP status is 200.
    init?(response: [UInt8]) {
        guard response.dropFirst("HTTP/1.1".count).starts(with: " 200".utf8) else { return nil }
        // The part after the last line feed may be cut short.
        lines = response.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).dropLast()
    }

    var isSwiftwater: Bool { lines.contains { $0.starts(with: "swiftwater_".utf8) } }

    /// The value of a series without labels, if it is plausible for a size or a time.
    subscript(name: String) -> Double? {
        let start = Array((name + " ").utf8)
        let value = lines.first { $0.starts(with: start) }.flatMap { Double(String(decoding: $0.dropFirst(start.count), as: UTF8.self)) }
        return value.flatMap { (0..<1e13).contains($0) ? $0 : nil }
    }

    @BenchActor
    static func fetch(from endpoint: Endpoint, settings: BenchSettings) async -> ScrapedMetrics? {
        let loop = BenchActor.loop
        return await withUnsafeContinuation { continuation in
            TCPConnection.connect(to: endpoint.host, port: endpoint.port, on: loop, timeout: timeout) { result in
                guard case .success(let tcp) = result else { return continuation.resume(returning: nil) }
                var response: [UInt8] = []
                let deadline = Timer(loop) { tcp.close() }
                deadline.start(after: timeout)
                tcp.onRead = { span in span.withUnsafeBytes { response += $0.prefix(maxBytes - response.count) } }
                tcp.onClose = { _ in
                    deadline.close()
                    continuation.resume(returning: ScrapedMetrics(response: response))
                }
                if let store = settings.credentials {
                    let filter = TLSFilter.client(store.current, to: endpoint.host, on: loop)
                    filter.offer(protocol: "http/1.1")
                    tcp.use(filter)
                }
                tcp.resumeReading()
                // HTTP/1.0 rules out a chunked response.
                tcp.write(gathering: [Bytes(utf8: "GET /metrics HTTP/1.0\r\nHost: \(endpoint)\r\nConnection: close\r\n\r\n")])
            }
        }
    }
}
