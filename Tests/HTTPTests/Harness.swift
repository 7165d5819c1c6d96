import Admission
import Base
import Dispatch
import EventLoop
import GRPC
import Glibc
import HTTP

/// An HTTP server on a loop of its own.
final class Harness: @unchecked Sendable {
    private let thread = LoopThread(name: "http-test")
    private var grpc: GRPCServer!
    private(set) var server: HTTPServer!
    private var port: UInt16 = 0

    init(limits: HTTPLimits = HTTPLimits(), ledger: [Ledger.Account: Int] = [:], handler: @escaping @Sendable (HTTPCall) -> Void = echo) {
        thread.start()
        onLoop { [self] in
            var options = ServerOptions()
            options.ledger = Ledger(limits: ledger)
            grpc = GRPCServer(loop: thread.loop, options: options)
            server = HTTPServer(beside: grpc, limits: limits, handler: handler)
            port = (try? grpc.listen(host: "127.0.0.1", port: 0)) ?? 0
        }
    }

    func stop() { thread.stop() }

    @discardableResult
    func onLoop<T: Sendable>(_ body: @escaping @Sendable () -> T) -> T {
        nonisolated(unsafe) var result: T?
        let done = DispatchSemaphore(value: 0)
        thread.loop.perform {
            result = body()
            done.signal()
        }
        done.wait()
        return result!
    }

    /// Waits up to a minute for `condition`.
    func eventually(_ condition: @escaping @Sendable (HTTPServer) -> Bool) -> Bool {
        (0..<12_000).contains { _ in
            usleep(5_000)
            return onLoop { condition(self.server) }
        }
    }

    func connect(sending text: String) -> Socket {
        let socket = Socket(port: port)
        socket.send(text)
        return socket
    }
}

/// Responds with the target and the body, and with no length when the target is `/stream`.
@Sendable func echo(_ call: HTTPCall) {
    call.readBody { result in
        let text = Bytes(utf8: "<\(call.head.target) \((try? result.get().description) ?? "refused")>")
        call.respond(200, [], length: call.head.target == "/stream" ? nil : text.count, first: text)
        call.finish()
    }
}

/// A blocking client.
final class Socket {
    private let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)

    init(port: UInt16) {
        var timeout = timeval(tv_sec: 60, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        var address = sockaddr_in()
        (address.sin_family, address.sin_port, address.sin_addr.s_addr) = (sa_family_t(AF_INET), port.bigEndian, inet_addr("127.0.0.1"))
        _ = withUnsafeBytes(of: address) { connect(descriptor, $0.bindMemory(to: sockaddr.self).baseAddress, socklen_t($0.count)) }
    }

    deinit { close(descriptor) }

    func send(_ text: String) { _ = Glibc.send(descriptor, text, text.utf8.count, Int32(MSG_NOSIGNAL)) }

    func endWriting() { shutdown(descriptor, Int32(SHUT_WR)) }

    /// Reads until the text ends with `end`, or until the server closes, which appends `EOF`.
    func read(until end: String = "EOF") -> String {
        var (text, buffer) = ("", [UInt8](repeating: 0, count: 1 << 16))
        while !text.hasSuffix(end) {
            let count = recv(descriptor, &buffer, buffer.count, 0)
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { return text + (count == 0 ? "EOF" : "error \(errno)") }
            text += String(decoding: buffer[..<count], as: UTF8.self)
        }
        return text
    }
}
