import Base
import Client
import EventLoop
import TLS

/// A member's /metrics page.
struct ScrapedMetrics {
    private let lines: [ArraySlice<UInt8>]

    private static let timeout = Interval.seconds(2)
    private static let maxBytes = 8 << 20

    init(response: [UInt8]) {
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
                tcp.secureHTTP(with: settings.credentials?.current, to: endpoint.host)
                // HTTP/1.0 rules out a chunked response.
                let request = Bytes(utf8: "GET /metrics HTTP/1.0\r\nHost: \(endpoint)\r\nConnection: close\r\n\r\n")
                tcp.fetch([request], timeout: timeout, maxBytes: maxBytes) { status, response in
                    continuation.resume(returning: status == 200 ? ScrapedMetrics(response: response) : nil)
                }
            }
        }
    }
}
