import Base
import EventLoop
import FoundationEssentials
import Glibc
import HTTPTypes
import HummingbirdCore
import Keyspace
import NIOCore
import Replica
import Server
import Synchronization

/// From Hummingbird's requests to the routes, and back. Bounds what is taken in before anything is done about it.
struct Responder {
    let limits: GatewayLimits
    let traffic: Traffic
    let routes: Routes
    let browsers: BrowserGuard
    let served: Served

    /// `channel` is the connection, for what Hummingbird does not say for us: that a body may come, and how long an answer is.
    func respond(to request: HummingbirdCore.Request, of visitor: HTTPVisitor, on channel: any Channel) async -> Response {
        var asked = Asked(request, isSecure: visitor.isStranger || visitor.certificate != nil)
        asked.client = client(visitor, on: channel, asking: asked)
        // The event fails when the connection is closed already.
        asked.whenGone = { leave in channel.triggerUserOutboundEvent(Departure(leave: leave)).whenFailure { _ in leave() } }
        var origin = Origin(request)
        var incoming = IncomingBody(request, channel, limits)
        var reply: Reply
        // A probe asks by whatever name it knows. A foreign page may send one too, but must not read the answer.
        let isProbe = Probes.paths.contains(asked.path)
        let refusal = isProbe && origin == nil ? nil : await browsers.refusal(of: request, isSecure: asked.isSecure, member: served.member)
        if refusal != nil { origin = nil }
        if let refusal, !isProbe {
            reply = refusal
        } else if asked.method == "OPTIONS", origin != nil {
            // A browser asks, without certificate or cookie, before it lets a page of another member's speak to us (Fetch, 3.2.5).
            reply = Reply(204)
        } else {
            reply = await guarded(&asked, of: visitor, &incoming, declared: request.headers[.contentLength].flatMap { Int($0) })
        }
        // The metrics are needed most when other clients have taken all room.
        if !asked.isHead && asked.path != "/metrics" || reply.lacksRoom { makeRoom(for: &reply, to: asked.client.host, on: channel) }
        // Who was not told that the body may come will not send it: what comes next on this connection, nobody could tell.
        if incoming.isAwaited { reply.headers.append(("Connection", "close")) }
        visitor.allowPauses(reply.stream != nil && ["/watch", "/election/observe"].contains(where: asked.path.hasSuffix))
        traffic.count(reply.status)
        return Response(reply, to: asked, allowing: origin)
    }

    private func client(_ visitor: HTTPVisitor, on channel: any Channel, asking asked: Asked) -> WorkThreads.Client {
        // Without TLS a foreign page can send GETs and abort them, until they hold all places of the browser's host.
        let (isGet, isWatch) = (asked.method == "GET", asked.path == Routes.keyWatch)
        return WorkThreads.Client(host: visitor.host) { [traffic] in
            !channel.isActive || visitor.isGone || isGet && visitor.hasEnded && (isWatch || traffic.isBusy(visitor.host))
        }
    }

    /// Long answers are counted until they are sent.
    private func makeRoom(for reply: inout Reply, to host: Substring, on channel: any Channel) {
        guard reply.body.count >= limits.longAnswerBytes || reply.lacksRoom else { return }
        if !reply.lacksRoom, let room = traffic.room(for: reply.body.count, to: host) {
            channel.triggerUserOutboundEvent(room, promise: nil)
        } else {
            reply = .refusal(reply.isApplied ? .appliedButUnread : .unread)
        }
    }

    /// Takes a request through the member's gate, before its body is read.
    private func guarded(_ asked: inout Asked, of visitor: HTTPVisitor, _ incoming: inout IncomingBody, declared: Int?) async -> Reply {
        let clearance = routes.clearance(of: asked.path)
        guard clearance != .probe else { return await answer(&asked, &incoming) }
        guard let member = served.member else { return await served.excuse(for: asked) }
        if clearance == .signIn, visitor.isStranger, asked.method == "POST", declared ?? .max > Member.maxAuthMessageBytes {
            return .invalid("a request to sign in has a Content-Length of at most \(Member.maxAuthMessageBytes)")
        }
        let start = Loop.now
        let visit = Visit(asked, by: visitor, clearance)
        var reply: Reply
        do throws(Dismissal) {
            try await member.admit(visit, traceparent: asked.traceparent)
            reply = await Visit.$current.withValue(visit) { await answer(&asked, &incoming) }
        } catch {
            reply = asked.path.hasPrefix("/v3") ? EtcdAPI.refusal(of: error.failure) : .refusal(error.failure)
            if let seconds = error.retryAfter { reply.headers.append(("Retry-After", "\(seconds)")) }
        }
        let outcome = reply.outcome ?? (reply.status < 300 ? "OK" : reply.status == 403 ? "PERMISSION_DENIED" : "HTTP \(reply.status)")
        let bytes = UInt64(asked.body.count + reply.body.count)
        let answered = routes.name(of: asked.path).map { AnsweredRoute(asked.method, $0, reply.status, reply.code, start..<Loop.now) }
        // Nobody waits for this.
        Task { await member.end(visit, outcome: outcome, bytes: bytes, answered) }
        return reply
    }

    private func share(of asked: Asked) -> GatewayLimits.Share {
        if Visit.current?.clearance == .signIn { return limits.signIns }
        if asked.path == Routes.keyWatch { return limits.keyWatches }
        if asked.path == Routes.events { return limits.dashboards }
        let waits =
            asked.path.hasPrefix("/v3") && ["/lock/lock", "/election/campaign", "/election/observe"].contains(where: asked.path.hasSuffix)
        return waits ? limits.lockWaiters : limits.requests
    }

    private func answer(_ asked: inout Asked, _ incoming: inout IncomingBody) async -> Reply {
        switch routes.match(asked) {
        case .none:
            return asked.path.hasPrefix("/v3") ? EtcdAPI.notFound : .text(404, "there is nothing here\n")
        case .otherMethods(let methods):
            var reply = Reply.text(405, "only \(methods.joined(separator: " and ")) here\n")
            reply.headers.append(("Allow", methods.joined(separator: ", ")))
            return reply
        case .handler(let handler, let takesBody):
            guard let member = served.member else { return await served.excuse(for: asked) }
            var held: [Shares.Place] = []
            defer { withExtendedLifetime(held) {} }
            do {
                // The body comes first: a client that never sends it must hold no place in a queue.
                if takesBody { asked.body = try await incoming.read(traffic, from: asked.client.host, &held) }
                if Routes.isForOperators(asked.path) { return try await handler(asked, member) }
                guard let place = traffic.take(of: share(of: asked), for: asked.client.host) else { throw Failure.tooManyWaiting }
                defer { withExtendedLifetime(place) {} }
                let weight = asked.path.utf8.count + asked.query.utf8.count
                let made = try await WorkThreads.run(weight: weight, for: asked.client) { [asked] in try await handler(asked, member) }
                // A half-closed GET may still read this refusal. A write was applied, and the audit trail must say so.
                guard var reply = made, !(reply.isSkipped && asked.method == "GET") else { throw Failure.tooManyWaiting }
                // etcd's streams count as connections only.
                if reply.contentType == EventsAPI.head.contentType { reply.place = place }
                return reply
            } catch let failure as Failure {
                return .refusal(failure)
            } catch let missing as OwnService.Unimplemented {
                return .unimplemented(missing.message)
            } catch is Laboratory.Locked {
                return .locked
            } catch IncomingBody.Refused.tooLarge where asked.path.hasPrefix("/v3") {
                return EtcdAPI.bodyTooLarge(limits.bodyBytes)
            } catch let refused as IncomingBody.Refused {
                return refused.reply
            } catch let bad as BadRequest {
                return .invalid(bad.message)
            } catch {
                // The connection broke while the body came: nobody reads this.
                return .invalid("the body did not arrive")
            }
        }
    }
}

/// Who answers: nobody until the member has met the others.
final class Served: Sendable {
    private let state = Mutex<Member?>(nil)
    let isRepairing = Atomic(false)

    var member: Member? {
        get { state.withLock { $0 } }
        set { state.withLock { $0 = newValue } }
    }

    /// The answer while there is no member. Its users are not known then: the one metric tells no more than `/readyz` does.
    func excuse(for asked: Asked) async -> Reply {
        let isRepairing = isRepairing.load(ordering: .relaxed)
        let failure = isRepairing ? Failure(.unavailable, "this member repairs its damaged disk") : .notServing
        if Probes.paths.contains(asked.path) {
            return await Probes.answer(asked) { Probes.Condition(notStarted: failure.message, isRepairing: isRepairing) }
        }
        guard isRepairing, asked.path == "/metrics" else { return .refusal(failure) }
        return Reply(200, contentType: Metrics.contentType, body: Data(Metrics.whileRepairing.utf8))
    }
}

extension Failure {
    static let notServing = Failure(
        .unavailable, "this member has not met all members of its new cluster yet")
    static let appliedButUnread = Failure(
        .resourceExhausted, "the request is applied, but too many long answers of this member are not read yet to send this one",
        notApplied: false)
}

extension Response {
    fileprivate init(_ reply: Reply, to asked: Asked, allowing origin: Origin?) {
        var headers = HTTPFields()
        if let contentType = reply.contentType { headers[.contentType] = contentType }
        headers[.contentTypeOptions] = "nosniff"
        // Over plain HTTP a browser does not say which page asks. These two hide from another page whether a key exists.
        headers[.crossOriginResourcePolicy] = "same-origin"
        headers[.frameOptions] = "DENY"
        headers[.date] = httpDate()
        for (name, value) in reply.headers {
            if let name = HTTPField.Name(name) { headers[name] = value }
        }
        if let origin { origin.allow(in: &headers) }
        if reply.stream == nil, reply.status != 204 { headers[.contentLength] = "\(reply.body.count)" }
        self.init(
            status: HTTPTypes.HTTPResponse.Status(code: reply.status), headers: headers,
            body: asked.isHead ? ResponseBody() : ResponseBody(reply, to: asked.client))
    }
}

extension ResponseBody {
    fileprivate static let piece = 32 << 10

    fileprivate init(_ reply: Reply, to client: WorkThreads.Client) {
        if let stream = reply.stream {
            let client = WorkThreads.Client(host: client.host, isStream: true, isGone: client.isGone)
            self.init { writer in
                defer { withExtendedLifetime(reply.place) {} }
                do {
                    try await WorkThreads.run(weight: 0, for: client) {
                        try await stream.run { try await writer.write(inPieces: $0) }
                    }
                } catch {
                    // The client is gone, or reads nothing.
                }
                try await writer.finish(nil)
            }
        } else if reply.body.count > Self.piece {
            self.init(contentLength: reply.body.count) { [body = reply.body] writer in
                try await writer.write(inPieces: body)
                try await writer.finish(nil)
            }
        } else if reply.body.isEmpty {
            self.init()
        } else {
            self.init(byteBuffer: ByteBuffer(bytes: reply.body))
        }
    }
}

extension ResponseBodyWriter {
    /// A single write returns at once, however long it is. In pieces, an answer shows whether it moves, and is counted until it is sent.
    fileprivate mutating func write(inPieces data: Data) async throws {
        var rest = data[...]
        while !rest.isEmpty {
            let piece = rest.prefix(ResponseBody.piece)
            rest = rest.dropFirst(piece.count)
            try await write(ByteBuffer(bytes: piece))
        }
    }
}

extension Asked {
    fileprivate init(_ request: HummingbirdCore.Request, isSecure: Bool) {
        self.init(method: request.method.rawValue, target: request.head.path ?? "")
        lastEventID = request.headers[.lastEventID]
        authorization = request.headers[.authorization]
        traceparent = request.headers[.traceparent]
        needsLeader = request.headers[.hasLeader] == "true"
        isCrossSite = request.headers[.fetchSite] == "cross-site"
        self.isSecure = isSecure
        let start = AuthAPI.cookie(isSecure: isSecure) + "="
        let pairs = (request.headers[.cookie] ?? "").utf8.split { $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: " ") }
        cookie = pairs.first { $0.starts(with: start.utf8) }.map { String(decoding: $0.dropFirst(start.utf8.count), as: UTF8.self) }
    }
}

/// The present as HTTP writes it: `Sun, 06 Nov 1994 08:49:37 GMT` (RFC 9110, section 5.6.7).
private func httpDate() -> String {
    var (now, parts) = (time(nil), tm())
    gmtime_r(&now, &parts)
    return withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { text in
        strftime(text.baseAddress!, text.count, "%a, %d %b %Y %H:%M:%S GMT", &parts)
        return String(cString: text.baseAddress!)
    }
}

extension HTTPField.Name {
    fileprivate static let contentTypeOptions = HTTPField.Name("X-Content-Type-Options")!
    fileprivate static let frameOptions = HTTPField.Name("X-Frame-Options")!
    fileprivate static let traceparent = HTTPField.Name("traceparent")!
    fileprivate static let hasLeader = HTTPField.Name("Grpc-Metadata-Hasleader")!
    fileprivate static let lastEventID = HTTPField.Name("Last-Event-ID")!
}
