import ArgumentParser
import Base
import MemberFiles
import Server

extension ListenURL: ExpressibleByArgument {
    public init?(argument: String) { self.init(argument) }
}

struct ListenerFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Listeners for clients only: http://host:port, https://host:port, unix://path or unixs://path.", valueName: "url,…"))
    var listenClient: CommaList<ListenURL>?

    @Option(help: ArgumentHelp("Listeners for clients' HTTP. --listen-client then serves only gRPC and probes.", valueName: "url,…"))
    var listenClientHttp: CommaList<ListenURL>?

    @Option(help: ArgumentHelp("Listeners for peers only. Replaces --listen, and requires --listen-client.", valueName: "url,…"))
    var listenPeer: CommaList<ListenURL>?

    @Option(help: ArgumentHelp("Listeners for metrics and probes only, which need no user.", valueName: "url,…"))
    var listenMetrics: CommaList<ListenURL>?

    @Option(
        help: ArgumentHelp(
            "The http:// listeners for clients or peers that may be on non-loopback addresses. For trusted networks only.",
            valueName: "url,…"))
    var allowPlaintext: CommaList<ListenURL>?

    @Option(
        help: ArgumentHelp(
            "The https:// listeners for clients that may be on non-loopback addresses without --ca or users. For trusted networks only.",
            valueName: "url,…"))
    var allowAnonymous: CommaList<ListenURL>?

    private static let socketPathBytes = 107

    func apply(to options: inout MemberOptions) throws(StartFailure) {
        options.listeners.clients = listenClient?.values ?? []
        options.listeners.clientHTTP = listenClientHttp?.values ?? []
        options.listeners.peers = listenPeer?.values ?? []
        options.listeners.metrics = listenMetrics?.values ?? []
        options.listeners.allowedPlaintext = allowPlaintext?.values ?? []
        options.listeners.allowedAnonymous = allowAnonymous?.values ?? []
        for url in options.listeners.allButPeers + options.listeners.peers where url.socketPath?.utf8.count ?? 0 > Self.socketPathBytes {
            throw .usage("\(url): Linux limits a socket's path to \(Self.socketPathBytes) bytes")
        }
        guard let first = options.listeners.peers.first else { return }
        guard listenClient != nil else { throw .usage("--listen-peer requires --listen-client") }
        guard options.listen == MemberOptions().listen, options.alsoListen.isEmpty, options.http == nil, !options.isInsecure else {
            throw .usage("--listen-peer excludes --listen, --http and --insecure: give each listener as a URL")
        }
        guard let address = first.address ?? options.advertise else {
            throw .usage("--listen-peer \(first): name a peer's socket like an address, such as unix://n1:7402")
        }
        options.listen = address
    }
}
