public import Base
import CUV

extension TCPConnection {
    /// Looks `host` up and connects to the first of its addresses that answers. `completion` is called once,
    /// on the loop, never from inside this call, unless the attempt is cancelled first. `timeout` covers all of
    /// it. An address that is silent does not hold up the next one, which is tried beside it (RFC 8305, section 5). `avoided` is
    /// tried last.
    @discardableResult
    public static func connect(
        to host: String, port: UInt16, on loop: Loop, timeout: Interval, avoiding avoided: SocketAddress? = nil,
        completion: @escaping (Result<TCPConnection, NetworkError>) -> Void
    ) -> ConnectAttempt {
        let attempt = ConnectAttempt(host: host, port: port, loop: loop, avoided: avoided, completion: completion)
        attempt.start(timeout: timeout) { resolve(host, port: port, on: loop, completion: $0) }
        return attempt
    }
}

/// A connection in the making.
public final class ConnectAttempt {
    private let host: String
    private let port: UInt16
    private let loop: Loop
    private let avoided: SocketAddress?
    private var completion: ((Result<TCPConnection, NetworkError>) -> Void)?
    /// Runs until the next address is due, or until the deadline when there is none.
    private var timer: Timer?
    private var deadline = Instant.never
    /// Those not tried yet.
    private var addresses: ArraySlice<SocketAddress> = []
    private var sockets: [ConnectingSocket] = []
    private var lastFailure: NetworkError?

    /// How long an address may be silent before the next one is tried beside it.
    static let stagger = Interval.milliseconds(100)

    init(
        host: String, port: UInt16, loop: Loop, avoided: SocketAddress? = nil,
        completion: @escaping (Result<TCPConnection, NetworkError>) -> Void
    ) {
        self.host = host
        self.port = port
        self.loop = loop
        self.avoided = avoided
        self.completion = completion
    }

    /// Gives up; the completion is not called any more.
    public func cancel() {
        completion = nil
        cleanUp()
    }

    func start(
        timeout: Interval, lookUp: (_ answer: @escaping (Result<[SocketAddress], NetworkError>) -> Void) -> Void
    ) {
        let timer = Timer(loop) { [self] in timerFired() }
        deadline = loop.now + timeout
        timer.start(at: deadline)
        self.timer = timer
        lookUp { [self] result in
            guard completion != nil else { return }
            switch result {
            case .failure(let failure): finish(.failure(failure))
            case .success(let found):
                addresses = (found.filter { $0 != avoided } + found.filter { $0 == avoided })[...]
                tryNext()
            }
        }
    }

    private func timerFired() {
        guard addresses.isEmpty || loop.now >= deadline else { return tryNext() }
        guard let silent = sockets.first else { return finish(.failure(NetworkError(.resolve, host, UV_ETIMEDOUT.rawValue))) }
        finish(.failure(NetworkError(.connect, name(of: silent.address), UV_ETIMEDOUT.rawValue)))
    }

    private func tryNext() {
        guard !loop.isStopping else {
            return finish(.failure(NetworkError(.connect, joined(host: host, port: port), UV_ECANCELED.rawValue)))
        }
        guard let address = addresses.popFirst() else {
            if sockets.isEmpty { finish(.failure(lastFailure ?? noAddress)) }
            return
        }
        timer?.start(at: addresses.isEmpty ? deadline : min(deadline, loop.now + Self.stagger))
        sockets.append(
            ConnectingSocket(loop: loop, address: address) { [self] socket, outcome in
                sockets.removeAll { $0 === socket }
                guard completion != nil else { return }
                switch outcome {
                case .connected(let connection): finish(.success(connection))
                case .failed(let code):
                    lastFailure = NetworkError(.connect, name(of: address), code)
                    tryNext()
                }
            })
    }

    private var noAddress: NetworkError {
        NetworkError(.connect, joined(host: host, port: port), UV_EAI_NODATA.rawValue)
    }

    /// The address, and the name it was found under when it had one.
    private func name(of address: SocketAddress) -> String {
        let asked = joined(host: host, port: port)
        return asked == address.description ? asked : "\(asked) (\(address.host))"
    }

    private func finish(_ result: Result<TCPConnection, NetworkError>) {
        let completion = completion
        self.completion = nil
        cleanUp()
        if loop.isSilent, case .failure = result { return }
        completion?(result)
    }

    private func cleanUp() {
        timer?.close()
        timer = nil
        for socket in sockets { socket.abandon() }
        sockets = []
    }
}

/// One socket on its way to one address. Becomes a `TCPConnection`, or is closed.
final class ConnectingSocket: Handle {
    enum Outcome {
        case connected(TCPConnection)
        case failed(Int32)
    }

    let address: SocketAddress
    private let request = UnsafeMutablePointer<uv_connect_t>.allocate(capacity: 1)
    private var completion: ((ConnectingSocket, Outcome) -> Void)?
    private var failure = UV_ECANCELED.rawValue

    init(loop: Loop, address: SocketAddress, completion: @escaping (ConnectingSocket, Outcome) -> Void) {
        self.address = address
        self.completion = completion
        super.init(loop: loop)
        guard let tcp = loop.open(uv_tcp_t.self, uv_tcp_init) else { return }
        adopt(tcp)
        let failure = address.withSocketAddress { target, _ in uv_tcp_connect(request, tcp, target, connectDone) }
        if failure != 0 { giveUp(failure) }
    }

    deinit { request.deallocate() }

    func abandon() {
        completion = nil
        beginClosing()
    }

    func giveUp(_ code: Int32) {
        failure = code
        beginClosing()
    }

    /// A failure is told once the socket is gone.
    override func didClose() {
        let completion = completion
        self.completion = nil
        completion?(self, .failed(failure))
    }

    fileprivate func didConnect(_ status: Int32) {
        guard isUsable else { return }
        guard status == 0, let raw else { return giveUp(status) }
        let tcp = UnsafeMutableRawPointer(raw).assumingMemoryBound(to: uv_tcp_t.self)
        // A port of the ephemeral range can be connected to itself, when nobody listens there.
        let local = SocketAddress { uv_tcp_getsockname(tcp, $0, $1) }
        guard local != address else { return giveUp(UV_ECONNREFUSED.rawValue) }
        release()
        uv_tcp_nodelay(tcp, 1)
        let completion = completion
        self.completion = nil
        let connection = TCPConnection(loop: loop, connected: tcp, peer: address)
        connection.sendsNothingAfterDeath(true)
        if let completion { completion(self, .connected(connection)) } else { connection.close() }
    }
}

private func connectDone(_ request: UnsafeMutablePointer<uv_connect_t>?, _ status: Int32) {
    request?.pointee.handle.pointee.data?.awaken(as: ConnectingSocket.self).didConnect(status)
}
