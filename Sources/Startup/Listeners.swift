import Base
import Consensus
import EventLoop
import GRPC
import Logging
import MemberFiles
import Node
import Server
import Start
import TLS

/// Opens a member's listeners, each with its role and its TLS.
struct Listeners {
    private let server: GRPCServer
    private let log: Logger

    init(_ server: GRPCServer, log: Logger) { (self.server, self.log) = (server, log) }

    /// Completes `options` with self-signed certificates, and with the ports that the system chose.
    func open(_ options: inout MemberOptions) throws(StartFailure) {
        for warning in options.listeners.warnings { log.warning("\(warning)") }
        do { try loadSelfSigned(&options) } catch { throw .usage("cannot use a self-signed certificate: \(error)") }
        for store in options.credentialStores { TLSLedger.revoke(by: store, on: server.loop) }
        do { try bind(&options) } catch { throw .cannotListen(error) }
    }

    private func loadSelfSigned(_ options: inout MemberOptions) throws(TLSFailure) {
        let (given, directory) = (options.listeners, options.dataDirectory)
        if let own = given.selfSignedForClients { options.credentials = try own.load("client", in: directory, for: given.allButPeers) }
        if let own = given.selfSignedForPeers { options.listeners.peerCredentials = try own.load("peer", in: directory, for: given.peers) }
        guard let secret = given.peerSecret else { return }
        let listed = options.founders.filter { $0.name == options.name ?? "n1" }.flatMap(\.endpoints) + options.membership.peerURLs
        let group = options.membership.start == .auto ? options.join : nil
        let addresses = listed.map { HostPort($0.endpointAddress) } + given.peers.map(\.address) + [options.advertise, group]
        options.listeners.peerCredentials = try secret.load(
            in: directory, for: addresses.compactMap { $0?.host }, on: server.loop, log: log)
    }

    private func bind(_ options: inout MemberOptions) throws(NetworkError) {
        let (given, security) = (options.listeners, options.security)
        if given.hasPeerListener {
            var security = given.peerCredentials.map { ServerSecurity($0, takesPlain: false) }
            security?.sourceRule = given.sourceRule
            try bind(&options.listeners.peers, as: .peer, security)
            options.listen = options.listeners.peers[0].address ?? options.listen
        } else {
            options.listen.port = try server.listen(host: options.listen.host, port: options.listen.port)
            for address in options.alsoListen { try server.listen(host: address.host, port: address.port) }
        }
        try bind(&options.listeners.clients, as: given.clientHTTP.isEmpty ? .client : .clientGRPC, security)
        try bind(&options.listeners.clientHTTP, as: .clientHTTP, security)
        try bind(&options.listeners.metrics, as: .metrics, security)
    }

    /// URLs that differ only in their scheme share a socket.
    private func bind(_ urls: inout [ListenURL], as role: ListenerRole, _ security: ServerSecurity?) throws(NetworkError) {
        let places = urls.map(\.place)
        for (index, place) in places.enumerated() where places.firstIndex(of: place) == index {
            let sharing = places.indices.filter { places[$0] == place }
            var security = sharing.contains { urls[$0].isSecure } ? security : nil
            security?.takesPlain = sharing.contains { !urls[$0].isSecure }
            let listener = try listener(at: place, among: places)
            server.serve(listener, as: role, security)
            for index in sharing {
                if case .tcp(let address) = place { urls[index].place = .tcp(HostPort(host: address.host, port: listener.port)) }
                log.info("listening", metadata: ["role": "\(role)", "url": "\(urls[index])"])
            }
        }
    }

    private func listener(at place: ListenURL.Place, among all: [ListenURL.Place]) throws(NetworkError) -> TCPListener {
        switch place {
        case .socket(let path): return try TCPListener(server.loop, socketPath: path)
        case .tcp(let address):
            // As in etcd, 0.0.0.0 includes IPv6 if the machine has it. Helm charts rely on that in IPv6 clusters.
            if address.host == "0.0.0.0", let both = try? TCPListener(server.loop, host: "::", port: address.port) { return both }
            let leavesIPv6 = address.host == "localhost" && all.contains(.tcp(HostPort(host: "::1", port: address.port)))
            return try TCPListener(server.loop, host: leavesIPv6 ? "127.0.0.1" : address.host, port: address.port)
        }
    }
}
