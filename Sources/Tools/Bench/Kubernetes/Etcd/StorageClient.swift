import Base
import Client
import Console
import EventLoop
import GRPC
import TLS

/// Spreads requests over all members that respond, and repeats each until it has a definite outcome. Every request of the workload is
/// safe to repeat, because its writes are conditional.
@BenchActor
final class StorageClient {
    private let settings: KubernetesSettings
    private let log: BenchLog
    private let channels: [Channel]
    /// For each channel, the end of the pause after its last failure.
    private var avoidedUntil: [Instant]
    private var turn = 0
    private var signIn: Task<Void, any Error>?
    private var abortion: ToolError?
    /// The highest revision and Raft term in any response.
    private(set) var latest = StorageHeader()

    private static let bulkTimeout = Interval.seconds(60)

    init(_ settings: KubernetesSettings, log: BenchLog) {
        (self.settings, self.log) = (settings, log)
        let endpoints = settings.common.endpoints
        var options = ChannelOptions()
        // etcd sends a lagging watcher 1,000 revisions in one message.
        (options.maxMessageBytes, options.maxInboundBytes) = (1 << 30, 4 << 30)
        options.streamWindowBytes = options.connectionWindowBytes
        options.maxBackoff = .seconds(1)
        (options.staysConnected, options.resetsSilentConnections) = (true, true)
        if let store = settings.common.credentials { options.credentials = { store.refreshed } }
        channels = (0..<max(settings.common.clients, endpoints.count)).map { number in
            let endpoint = endpoints[number % endpoints.count]
            options.seed = UInt64(number)
            let channel = Channel(loop: BenchActor.loop, host: endpoint.host, port: endpoint.port, options: options)
            channel.etcdToken = settings.common.token
            return channel
        }
        avoidedUntil = channels.map { _ in .zero }
    }

    func connect() async throws {
        for channel in channels { channel.connect() }
        await BenchActor.sleep(until: Loop.now + settings.common.timeout) {
            abortion != nil || channels.contains { $0.state == .ready } && channels.allSatisfy { $0.state != .connecting }
        }
        let problems = channels.prefix(settings.common.endpoints.count).filter { $0.state != .ready }.map {
            "could not connect to \($0.authority): \($0.lastFailure.isEmpty ? "timed out" : $0.lastFailure)"
        }
        guard channels.contains(where: { $0.state == .ready }) else { throw ToolError(problems.joined(separator: "\n"), code: .noAnswer) }
        for problem in problems { log.note(problem) }
        if let login = settings.login { try await authenticate(login) }
    }

    /// Fails all current and future calls.
    func abort(_ failure: ToolError) {
        abortion = abortion ?? failure
        close()
    }

    func close() { for channel in channels { channel.close() } }

    /// The preferred channel, or the next one that works.
    func channel(preferring number: Int) -> Channel { channels[usable(from: number)] }

    private func usable(from first: Int) -> Int {
        let now = Loop.now
        let order = (first..<first + channels.count).lazy.map { [count = channels.count] in $0 % count }
        return order.first { channels[$0].state == .ready && avoidedUntil[$0] <= now } ?? first % channels.count
    }

    func read(_ request: StorageRequest) async throws -> PageResponse { try await call(request).response }

    @discardableResult
    func send(_ request: StorageRequest) async throws -> ScalarResponse { try await call(request).response }

    /// `wasRepeated`: an earlier attempt may have been applied.
    func swap(_ request: StorageRequest) async throws -> (response: SwapResponse, wasRepeated: Bool) { try await call(request) }

    func isCompacted(_ revision: UInt64) async throws -> Bool {
        do { _ = try await read(.get(Bytes(utf8: settings.prefix), at: revision)) } catch EtcdStatus.compacted { return true }
        return false
    }

    /// Throws the `Status` of a refusal, or a `ToolError`.
    private func call<Response: StorageResponse>(_ request: StorageRequest, renewsToken: Bool = true) async throws -> (
        response: Response, wasRepeated: Bool
    ) {
        let began = Loop.now
        let timeout = max(settings.common.timeout, request.isBulk ? Self.bulkTimeout : .zero)
        var (wasRepeated, pause) = (false, Interval.milliseconds(5))
        while true {
            let number = usable(from: turn)
            let (channel, token) = (channels[number], channels[number].etcdToken)
            turn = number + 1
            let result = await withUnsafeContinuation { continuation in
                channel.unary(request.path, message: request.message, timeout: timeout) { continuation.resume(returning: $0) }
            }
            if let abortion { throw abortion }
            if result.isOK { return (try decode(result.message, from: channel), wasRepeated) }
            if renewsToken, let login = settings.login, result.status.wantsToken {
                if token == channel.etcdToken || signIn != nil { try await authenticate(login) }
            } else if Self.isRefusal(result.status) {
                throw result.status
            }
            log.record(error: result.status.description)
            wasRepeated = wasRepeated || !result.neverSent
            avoidedUntil[number] = Loop.now + (result.status.code == .deadlineExceeded ? settings.common.timeout : .milliseconds(250))
            // A cluster that has never responded gets only the usual timeout.
            let (limit, option) = latest.revision == 0 ? (settings.common.timeout, "--timeout") : (settings.maxOutage, "--max-outage")
            if Loop.now - began >= limit {
                abort(ToolError("no response within \(limit.text) (\(option)): \(result.status)", code: .noAnswer))
            }
            await BenchActor.sleep(until: Loop.now + pause)
            if let abortion { throw abortion }
            pause = min(pause + pause, .milliseconds(500))
        }
    }

    private func decode<Response: StorageResponse>(_ message: Bytes, from channel: Channel) throws -> Response {
        guard let response = try? Response(decoding: message) else { throw ToolError("malformed response from \(channel.authority)") }
        latest = StorageHeader(revision: max(latest.revision, response.header.revision), term: max(latest.term, response.header.term))
        return response
    }

    private static func isRefusal(_ status: Status) -> Bool {
        switch status.code {
        case .invalidArgument, .permissionDenied, .unauthenticated, .unimplemented, .outOfRange, .notFound, .dataLoss: true
        case .failedPrecondition: !status.isEtcdError("learner")
        default: status.isEtcdError("database space exceeded", "larger than max")
        }
    }

    /// Concurrent callers share one sign-in.
    private func authenticate(_ login: EtcdLogin) async throws {
        if let signIn { return try await signIn.value }
        signIn = Task {
            defer { signIn = nil }
            // etcd refuses even this call if it carries an expired token.
            for channel in channels { channel.etcdToken = nil }
            let response: ScalarResponse = try await call(.authenticate(login), renewsToken: false).response
            for channel in channels { channel.etcdToken = response.bytes.utf8String }
        }
        try await signIn?.value
    }
}

/// Lets a `catch` clause name a status.
func ~= (status: Status, error: any Error) -> Bool { error as? Status == status }
