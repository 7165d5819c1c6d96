import Base
import EventLoop
import GRPC
import Keyspace
import Wire

extension Client {
    /// Keys as `keys` gives them, in batches as they come: one moment of the store, whatever its size. `body` is
    /// called with each batch; when it returns false, the rest is not asked for.
    ///
    /// Another member is asked only as long as no key has come. Gives back the revision of the store that has these keys: to ask
    /// for more of the same moment.
    @discardableResult
    public func eachKey(
        prefix: Bytes = Bytes(), startAfter: Bytes = Bytes(), limit: UInt64 = 0, at past: UInt64 = 0,
        consistency: Wire.Consistency = .linearizable, _ body: @Sendable ([Bytes]) async -> Bool
    ) async throws(ClientError) -> UInt64 {
        try await eachKey(.keys(prefix: prefix, startAfter: startAfter, limit: limit).at(past), consistency, body)
    }

    /// `operation`: a `keys`, now or as of a revision.
    @discardableResult
    public func eachKey(
        _ operation: Operation, _ consistency: Wire.Consistency, _ body: @Sendable ([Bytes]) async -> Bool
    ) async throws(ClientError) -> UInt64 {
        let request = codec.encodeRequest(operation, consistency: consistency)
        let codec = codec
        let shown = ShownRevision()
        try await stream(
            Self.keysPath, request,
            decode: { span in
                let (keys, revision) = try codec.decodeKeysResponse(span)
                shown.note(revision)
                return keys
            }, body)
        return shown.number
    }

    /// Entries of one member's own log, in batches as they come. `node` nil: whichever member answers first.
    /// The name of the member that answered; empty when none was asked for.
    @discardableResult
    public func eachLogRecord(
        from: Index = 1, limit: UInt64 = 0, node: String? = nil,
        _ body: @Sendable ([Wire.LogRecord]) async -> Bool
    ) async throws(ClientError) -> String {
        let request = codec.encode(Wire.RequestLogRequest(from: from, limit: limit))
        let codec = codec
        var only: Endpoint?
        if let node { only = try await endpoint(of: node) }
        try await stream(Self.logPath, request, only: only, decode: { span in [try codec.decodeLogRecord(span)] }, body)
        return node ?? ""
    }

    /// A backup of the whole store at one moment, in pieces of at most a mebibyte as they come: one behind the other they are
    /// the file. `body` is called with some of them at a time; when it returns false, the rest is not asked for.
    ///
    /// Another member is asked only as long as no piece has come.
    public func eachBackupPiece(_ body: @Sendable ([Wire.BackupPiece]) async -> Bool) async throws(ClientError) {
        let codec = codec
        try await stream(
            Self.backupPath, codec.encodeBackupRequest(), buffer: Self.backupBuffer,
            decode: { span in [try codec.decodeBackupPiece(span)] }, body)
    }

    /// Pieces that are held for a slow `body`.
    private static let backupBuffer = 8
    private static let backupPath = MethodPath(Wire.Path.clusterBackup)
    private static let keysPath = MethodPath(Wire.Path.kvKeys)
    private static let logPath = MethodPath(Wire.Path.clusterRequestLog)

    /// Reads a stream of answers from the first member that begins to give one. `staysOpen`: more could be asked on the same call.
    func stream<Element: Sendable>(
        _ path: MethodPath, _ request: Bytes, only: Endpoint? = nil, buffer: Int? = nil, within patience: Interval? = nil,
        metadata: Metadata = Metadata(), staysOpen: Bool = false,
        decode: @escaping (RawSpan) throws -> [Element], _ body: @Sendable ([Element]) async -> Bool
    ) async throws(ClientError) {
        let began = loop.now
        let deadline = began + (patience ?? options.timeout)
        var attempts: [ClientError.Attempt] = []
        var rounds = 0
        var attemptLimit = options.readAttempt
        func error(_ kind: ClientError.Kind) -> ClientError {
            ClientError(kind, attempts: only == nil ? ordered(attempts) : attempts, elapsed: loop.now - began)
        }
        while true {
            var unasked = only.map { [$0] } ?? inOrder
            var othersAnswer = false
            var hasTimedOut = false
            while let endpoint = await nextMember(of: &unasked, othersAnswer: othersAnswer, until: deadline) {
                let left = max(.milliseconds(1), deadline - loop.now)
                let patience = only == nil ? min(left, attemptLimit) : left
                let token = etcdToken
                let sent = loop.now
                let (end, hasBegun) = await read(from: endpoint, patience, buffer, decode, body) {
                    let call = channel(to: endpoint).stream(path, metadata: credentials(for: endpoint, adding: metadata))
                    call.send(request)
                    if !staysOpen { call.finishSending() }
                    return call
                }
                guard let end else {
                    if only == nil { prefer(endpoint) }
                    return
                }
                if !hasBegun { passOverIfSilent(endpoint, end.status, since: sent) }
                if !hasBegun, try await renews(token, refusedWith: end.status, at: path) { break }
                if !hasBegun, await pausesForRateLimit(end.status, until: deadline) {
                    unasked.insert(endpoint, at: 0)
                    continue
                }
                let verdict = Verdict(end.status, neverSent: end.neverSent, trailers: end.trailers, isSafe: true)
                if verdict == .answered {
                    if only == nil { prefer(endpoint) }
                    return
                }
                if Task.isCancelled { throw error(.cancelled(isCertain: true)) }
                attempts.note(endpoint, ClientError.text(end.status))
                // What was handed on cannot be taken back.
                if verdict == .rejected || hasBegun { throw error(.rejected(end.status)) }
                if loop.now >= deadline { break }
                if !end.neverSent, end.status.code != .deadlineExceeded { othersAnswer = true }
                if end.status.code == .deadlineExceeded { hasTimedOut = true }
            }
            note(unasked: unasked, in: &attempts)
            if only == nil { replaceConnections(failingSince: began, wasRefused: othersAnswer) }
            guard loop.now < deadline, !isBarredByTLS(since: began) else { throw error(.noAnswer) }
            rounds += 1
            if hasTimedOut { attemptLimit = attemptLimit + attemptLimit }
            await pause(min(backoff(after: rounds), deadline - loop.now))
            if Task.isCancelled { throw error(.cancelled(isCertain: true)) }
        }
    }

    /// One stream from one member. `end` nil: `body` has had enough.
    private func read<Element: Sendable>(
        from endpoint: Endpoint, _ patience: Interval, _ buffer: Int?, _ decode: @escaping (RawSpan) throws -> [Element],
        _ body: @Sendable ([Element]) async -> Bool, open: () -> ClientStream
    ) async -> (end: StreamReader<Element>.End?, hasBegun: Bool) {
        if let obstacle = await obstacle(at: endpoint, timeout: patience) {
            return (StreamReader<Element>.End(status: obstacle.status, neverSent: true, trailers: obstacle.trailers), false)
        }
        let call = open()
        let reader = StreamReader(call, on: loop, limit: buffer ?? options.streamBuffer, patience: patience, decode: decode)
        defer { reader.close() }
        let loop = loop
        return await withTaskCancellationHandler {
            await self.drain(reader, body)
        } onCancel: {
            loop.perform { call.cancel() }
        }
    }

    private func drain<Element: Sendable>(
        _ reader: StreamReader<Element>, _ body: @Sendable ([Element]) async -> Bool
    ) async -> (end: StreamReader<Element>.End?, hasBegun: Bool) {
        var hasBegun = false
        while true {
            let (elements, end) = await reader.next()
            if let end { return (end, hasBegun) }
            // No key fits, but the message tells the revision.
            if elements.isEmpty { continue }
            hasBegun = true
            reader.patience = options.timeout
            guard await body(elements) else { return (nil, hasBegun) }
        }
    }
}
