import Glibc

/// systemd's readiness and journal protocols. Each is one message on a Unix socket, so the daemon does not link libsystemd.
enum Systemd {
    struct Failure: Error, CustomStringConvertible {
        let description: String

        init(_ path: String, _ code: Int32) { description = "\(path): \(String(cString: strerror(code)))" }
    }

    /// See sd_notify(3). Does nothing unless a service manager listens. Without `waits`, it fails if the socket is full.
    static func notify(_ message: String, waits: Bool = true) throws(Failure) {
        guard let path = getenv("NOTIFY_SOCKET").map({ String(cString: $0) }), !path.isEmpty else { return }
        close(try open(path, type: SOCK_DGRAM, sending: message, waits: waits))
    }

    /// A descriptor for lines that begin with `<PRIORITY>`. See sd_journal_stream_fd(3).
    static func openJournal() throws(Failure) -> Int32 {
        let program = CommandLine.arguments.first?.split(separator: "/").last ?? "swiftwaterd"
        // Identifier, unit, default priority, whether lines have a priority, and three kinds of forwarding.
        return try open("/run/systemd/journal/stdout", type: SOCK_STREAM, sending: "\(program)\n\n\(LOG_INFO)\n1\n0\n0\n0\n")
    }

    /// A path that begins with @ is in the abstract namespace.
    private static func open(_ path: String, type: __socket_type, sending message: String, waits: Bool = true) throws(Failure) -> Int32 {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        let name = path.hasPrefix("@") ? [0] + Array(path.utf8.dropFirst()) : Array(path.utf8)
        guard name.count <= MemoryLayout.size(ofValue: address.sun_path) else { throw Failure(path, ENAMETOOLONG) }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let descriptor = socket(AF_UNIX, Int32(type.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw Failure(path, errno) }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + name.count)
        let result = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { connect(descriptor, $0, length) }
        }
        guard result == 0, send(descriptor, message, message.utf8.count, Int32(MSG_NOSIGNAL | (waits ? 0 : MSG_DONTWAIT))) >= 0 else {
            defer { close(descriptor) }
            throw Failure(path, errno)
        }
        return descriptor
    }
}
