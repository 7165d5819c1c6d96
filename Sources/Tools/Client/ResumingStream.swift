import Base
import EventLoop
import GRPC
import Wire

/// A long-lived stream of responses that goes on at another member when it breaks: a watch, or the wait for a lock.
///
/// Confined to the client's loop.
final class ResumingStream<Message: Sendable>: @unchecked Sendable {
    fileprivate struct Outage {
        let since: Instant
        var attempts: [ClientError.Attempt] = []
        var isReported = false
    }

    fileprivate let path: MethodPath
    fileprivate let decode: (Wire.Codec, RawSpan) throws -> Message
    /// Nil while a member serves it.
    fileprivate var outage: Outage?
    fileprivate var reader: StreamReader<Message>?
    /// The member that is asked and has not answered.
    fileprivate var endpoint: Endpoint?
    /// The renewed token that its call was opened with.
    fileprivate var token: String?
    /// Members to be asked in this round, nil before the first one; and how many rounds were in vain.
    fileprivate var unasked: [Endpoint]?
    fileprivate var rounds = 0
    fileprivate var wasServed = false
    private let loop: Loop

    init(_ path: String, on loop: Loop, decode: @escaping (Wire.Codec, RawSpan) throws -> Message) {
        self.path = MethodPath(path)
        self.loop = loop
        self.decode = decode
    }

    deinit {
        guard let reader else { return }
        nonisolated(unsafe) let last = reader
        loop.perform { last.close() }
    }

    var isOpen: Bool { reader != nil }
    /// Why each member has failed since the stream was last served.
    var attempts: [ClientError.Attempt] { outage?.attempts ?? [] }

    func close() { reader.take()?.close() }
}

extension Client {
    /// Messages that are held for a slow caller.
    private static let resumingBuffer = 2

    /// Takes one step: it calls the next member, or waits for messages until the call ends or the deadline passes. It throws only what
    /// no member would accept.
    func nextMessages<Message>(
        of stream: ResumingStream<Message>, until deadline: Instant = .never, request: @Sendable (Wire.Codec) -> Bytes
    ) async throws(ClientError) -> [Message] {
        guard let reader = stream.reader else {
            try await connect(stream, request(codec), until: min(deadline, loop.now + options.timeout))
            return []
        }
        reader.patience = min(reader.patience, deadline - loop.now)
        let (messages, end) = await next(of: reader)
        guard let end else {
            hasAnswered(stream)
            return messages
        }
        stream.close()
        do throws(ClientError) {
            if try await renews(stream.token, refusedWith: end.status, at: stream.path) { return [] }
        } catch {
            // The stream outlasts an outage.
            guard error.kind == .noAnswer || Task.isCancelled else { throw error }
            return []
        }
        try judge(end, of: stream)
        if let endpoint = stream.endpoint { stream.outage?.attempts.note(endpoint, ClientError.text(end.status)) }
        // All who have lost the same member come to the others.
        if stream.endpoint == nil { await pause(backoff(after: 1)) }
        return []
    }

    private func next<Message>(of reader: StreamReader<Message>) async -> ([Message], StreamReader<Message>.End?) {
        let (loop, stream) = (loop, reader.stream)
        return await withTaskCancellationHandler {
            await self.wait(for: reader)
        } onCancel: {
            loop.perform { stream.cancel() }
        }
    }

    private func wait<Message>(for reader: StreamReader<Message>) async -> ([Message], StreamReader<Message>.End?) { await reader.next() }

    /// Asks the next member, or waits when all were asked in vain.
    private func connect<Message>(_ stream: ResumingStream<Message>, _ request: Bytes, until deadline: Instant) async throws(ClientError) {
        reviewOutage(of: stream)
        var unasked = stream.unasked ?? inOrder
        guard let endpoint = await nextMember(of: &unasked, othersAnswer: false, until: deadline) else {
            if var outage = stream.outage {
                note(unasked: unasked, in: &outage.attempts)
                stream.outage = outage
                replaceConnections(failingSince: outage.since, wasRefused: true)
                // A stream that has been served outlasts a faulty change of certificates.
                if !stream.wasServed, isBarredByTLS(since: outage.since) {
                    throw ClientError(.noAnswer, attempts: ordered(outage.attempts), elapsed: loop.now - outage.since)
                }
            }
            stream.unasked = nil
            stream.rounds += 1
            return await pause(backoff(after: stream.rounds))
        }
        stream.unasked = unasked
        if let obstacle = await obstacle(at: endpoint, timeout: options.timeout) {
            stream.outage?.attempts.note(endpoint, ClientError.text(obstacle.status))
            return
        }
        let call = channel(to: endpoint).stream(stream.path, metadata: credentials(for: endpoint))
        stream.endpoint = endpoint
        stream.token = etcdToken
        stream.reader = StreamReader(call, on: loop, limit: Self.resumingBuffer, patience: options.timeout) {
            [codec, decode = stream.decode] in [try decode(codec, $0)]
        }
        call.send(request)
        call.finishSending()
        let timeout = options.lifeSignTimeout
        call.expectLifeSigns(every: Interval(nanoseconds: timeout.nanoseconds / 4), within: timeout)
    }

    private func reviewOutage<Message>(of stream: ResumingStream<Message>) {
        let outage = stream.outage ?? .init(since: loop.now)
        stream.outage = outage
        guard !outage.isReported, loop.now - outage.since >= options.timeout else { return }
        stream.outage?.isReported = true
        options.onWatchOutage?(ClientError(.noAnswer, attempts: ordered(outage.attempts), elapsed: loop.now - outage.since))
    }

    /// The first message comes at once, and the next ones in time.
    private func hasAnswered<Message>(_ stream: ResumingStream<Message>) {
        stream.reader?.patience = options.watchSilence
        stream.rounds = 0
        stream.wasServed = true
        if stream.outage.take()?.isReported == true { options.onWatchOutage?(nil) }
        if let endpoint = stream.endpoint.take() {
            prefer(endpoint)
            stream.unasked = inOrder.filter { $0 != endpoint } + [endpoint]
        }
    }

    /// Another member may do better, or the same one later: but not about a request that is wrong.
    private func judge<Message>(_ end: StreamReader<Message>.End, of stream: ResumingStream<Message>) throws(ClientError) {
        guard !Task.isCancelled else { return }
        if end.status.code == .resourceExhausted, [.atLimit, .tooManyWaiting, .rateLimited].contains(end.status.reason) { return }
        if end.status.code == .resourceExhausted, stream.wasServed || stream.path == MethodPath(Wire.Path.kvWatch) { return }
        let verdict = Verdict(end.status, neverSent: end.neverSent, trailers: end.trailers, isSafe: true)
        if verdict == .rejected { throw ClientError(.rejected(end.status)) }
    }
}
