public import Base
public import EventLoop

// For HTTP/1 requests that have a connection to themselves. A client on NIOHTTP1's decoder is longer than this and all its callers.
extension TCPConnection {
    /// Starts TLS, if there are credentials.
    public func secureHTTP(with credentials: Credentials?, to host: String, after earlier: TLSFilter? = nil) {
        guard let credentials else { return }
        let filter = TLSFilter.client(credentials, to: host, after: earlier, on: loop)
        filter.offer(protocol: "http/1.1")
        use(filter)
    }

    /// Collects the response, with its head, until the connection closes or a limit is reached. The status is nil unless it is HTTP/1.
    public func fetch(_ request: [Bytes], timeout: Interval, maxBytes: Int, then: @escaping (_ status: Int?, _ response: [UInt8]) -> Void) {
        var response: [UInt8] = []
        let deadline = Timer(loop) { [self] in close() }
        deadline.start(after: timeout)
        onRead = { [self] span in
            span.withUnsafeBytes { response += $0.prefix(maxBytes - response.count) }
            if response.count == maxBytes { close() }
        }
        onClose = { _ in
            deadline.close()
            let code = String(decoding: response.dropFirst("HTTP/1.1 ".count).prefix(3), as: UTF8.self)
            then(response.starts(with: "HTTP/1.".utf8) ? Int(code) : nil, response)
        }
        resumeReading()
        write(gathering: request)
    }
}
