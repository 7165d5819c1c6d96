import Base
import EventLoop
import GRPC
import MemberFiles
import Server
import TLS

/// Finds out whether a peer is a real etcd, by the route with which etcd's members check each other's health.
enum EtcdProbe {
    private static let maxResponseBytes = 4096

    /// `onlyConnects`: any listener counts.
    static func ask(
        _ endpoint: String, by member: MemberOptions, on loop: Loop, onlyConnects: Bool = false, then: @escaping (_ isEtcd: Bool) -> Void
    ) {
        let (route, patience) = (member.route(toPeerAt: endpoint), member.peerTimeouts.connect)
        func connected(_ result: Result<TCPConnection, NetworkError>) {
            guard case .success(let tcp) = result else { return then(false) }
            guard !onlyConnects else {
                tcp.close()
                return then(true)
            }
            let credentials: Credentials?
            // The greeting has failed for the same reason, and has reported it.
            do { credentials = try route.options.credentials?() } catch {
                tcp.close()
                return then(false)
            }
            if let credentials {
                tcp.use(TLSFilter.client(credentials, to: route.target.host, as: route.options.server, after: nil, on: loop))
            }
            let request: Bytes = "GET /raft/probing HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            tcp.fetch([request], timeout: patience, maxBytes: maxResponseBytes) { status, response in
                then(status == 200 && response.split(separator: UInt8(ascii: "\n")).contains { $0.starts(with: #"{"OK":true"#.utf8) })
            }
        }
        if let path = route.options.socketPath { return connected(TCPConnection.connect(toSocketAt: path, on: loop)) }
        TCPConnection.connect(to: route.target.host, port: route.target.port, on: loop, timeout: patience) { connected($0) }
    }
}

extension StartFailure {
    static func peerIsEtcd(_ endpoint: String) -> StartFailure {
        .identity(
            """
            the peer at \(endpoint) is a running etcd, and Swiftwater cannot share a cluster with etcd. Stop all members before you \
            switch any of them, or move the data without downtime with 'swiftwater mirror' (docs/operate/migration.md). etcd can \
            still start on this directory
            """)
    }
}
