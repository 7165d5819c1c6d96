import CUV
import Glibc

/// Opens non-blocking Unix stream sockets. libuv serves their descriptors as it serves TCP's.
enum UnixSocket {
    static let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)

    /// Replaces a socket file that nobody listens on, as a killed process leaves it. Any other file stays, and is an error.
    static func listen(at path: String) throws(NetworkError) -> Int32 {
        var found = stat()
        if lstat(path, &found) == 0 {
            guard found.st_mode & S_IFMT == S_IFSOCK else { throw NetworkError(.listen, path, -EEXIST) }
            do { close(try connect(to: path)) } catch { if error.kind == .refused { unlink(path) } }
        }
        return try open(path, to: .listen) { bind($0, $1, $2) == 0 ? Glibc.listen($0, TCPListener.backlog) : -1 }
    }

    static func connect(to path: String) throws(NetworkError) -> Int32 { try open(path, to: .connect) { Glibc.connect($0, $1, $2) } }

    private static func open(
        _ path: String, to operation: NetworkError.Operation, _ join: (Int32, UnsafePointer<sockaddr>, socklen_t) -> Int32
    ) throws(NetworkError) -> Int32 {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        guard path.utf8.count < MemoryLayout.size(ofValue: address.sun_path) else { throw NetworkError(operation, path, -ENAMETOOLONG) }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let descriptor = socket(AF_UNIX, kind, 0)
        guard descriptor >= 0 else { throw NetworkError(operation, path, -errno) }
        let failure = withUnsafeBytes(of: address) {
            join(descriptor, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count)) == 0 ? 0 : -errno
        }
        guard failure == 0 else {
            close(descriptor)
            throw NetworkError(operation, path, failure)
        }
        return descriptor
    }
}

extension TCPConnection {
    /// Connects to a Unix socket, which succeeds or fails at once.
    public static func connect(toSocketAt path: String, on loop: Loop) -> Result<TCPConnection, NetworkError> {
        do {
            let connection = TCPConnection(loop: loop, accepted: try UnixSocket.connect(to: path), peer: nil)
            return connection.map(Result.success) ?? .failure(NetworkError(.connect, path, -ECANCELED))
        } catch {
            return .failure(error)
        }
    }

    /// The two ends of a connection within this process. The first takes `peer` for the address that it is connected to.
    public static func pair(on loop: Loop, peer: SocketAddress?) throws(NetworkError) -> (near: TCPConnection, far: TCPConnection) {
        var ends: [Int32] = [0, 0]
        guard socketpair(AF_UNIX, UnixSocket.kind, 0, &ends) == 0 else { throw NetworkError(.connect, "a socket pair", -errno) }
        let made = [TCPConnection(loop: loop, accepted: ends[0], peer: peer), TCPConnection(loop: loop, accepted: ends[1], peer: nil)]
        guard let near = made[0], let far = made[1] else {
            for end in made { end?.close() }
            throw NetworkError(.connect, "a socket pair", -ECANCELED)
        }
        return (near, far)
    }
}
