import Base
import EventLoop
import Logging
import TLS

/// Where a collector takes spans over OTLP/HTTP.
public struct TraceEndpoint: Sendable, Equatable {
    var address: HostPort
    var path: String

    /// From `http://HOST:PORT[/PATH]`.
    public init?(_ url: String) {
        let scheme = "http://"
        guard url.hasPrefix(scheme), url.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else { return nil }
        let authority = url.dropFirst(scheme.count).prefix { $0 != "/" }
        guard let address = HostPort(String(authority)), !authority.contains("@") else { return nil }
        let path = url[authority.endIndex...]
        (self.address, self.path) = (address, path.count > 1 ? String(path) : "/v1/traces")
    }
}

/// Posts spans to a collector in batches, one at a time. No request waits for it: spans that it cannot deliver are dropped and counted.
///
/// Confined to the member's loop.
final class SpanExporter {
    /// Spans that wait. Further ones are dropped.
    static let capacity = 4096
    /// A batch leaves when it has so many spans, and else after a second.
    private static let batchSize = 512
    /// For the connection, and again for the answer.
    private static let patience = Interval.seconds(5)

    private let loop: Loop
    private let endpoint: TraceEndpoint
    private let resource: [(String, TraceSpan.Value)]
    private let log: Logger
    private var waiting: [Bytes] = []
    private var isPosting = false
    private(set) var counts: (exported: Int, dropped: Int) = (0, 0)

    init(_ loop: Loop, to endpoint: TraceEndpoint, resource: [(String, TraceSpan.Value)], log: Logger) {
        (self.loop, self.endpoint, self.resource, self.log) = (loop, endpoint, resource, log)
    }

    var isIdle: Bool { waiting.isEmpty && !isPosting }

    func add(_ span: TraceSpan) {
        guard waiting.count < Self.capacity else { return counts.dropped += 1 }
        waiting.append(span.encoded)
        if waiting.count >= Self.batchSize { flush() }
    }

    /// Posts the spans that wait, unless others are on their way.
    func flush() {
        guard !isPosting, !waiting.isEmpty else { return }
        let (body, count) = (TraceSpan.request(waiting, resource: resource), waiting.count)
        (waiting, isPosting) = ([], true)
        TCPConnection.connect(to: endpoint.address.host, port: endpoint.address.port, on: loop, timeout: Self.patience) { [self] result in
            switch result {
            case .success(let tcp): post(body, of: count, over: tcp)
            case .failure(let error): settle(count, failure: "\(error)")
            }
        }
    }

    /// Only the answer's status code matters, so the connection is not used again.
    private func post(_ body: Bytes, of count: Int, over tcp: TCPConnection) {
        let head = [
            "POST \(endpoint.path) HTTP/1.1", "Host: \(endpoint.address)", "Content-Type: application/x-protobuf",
            "Content-Length: \(body.count)", "Connection: close", "", "",
        ]
        tcp.fetch([Bytes(utf8: head.joined(separator: "\r\n")), body], timeout: Self.patience, maxBytes: 4096) { [self] status, _ in
            guard let status else { return settle(count, failure: "no answer") }
            settle(count, failure: 200..<300 ~= status ? nil : "it answers with status \(status)")
        }
    }

    private func settle(_ count: Int, failure: String?) {
        isPosting = false
        guard let failure else { return counts.exported += count }
        counts.dropped += count
        log.warning("dropping spans that cannot be sent to the collector: \(failure)", metadata: ["collector": "\(endpoint.address)"])
    }
}
