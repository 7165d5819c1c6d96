import Base
import EventLoop
import GRPC

// A request goes only where a connection stands, and connections to several members may be tried side by side: so a member
// that is frozen or cut off delays a call by `connectStagger`, and a write is never sent to two members for it.
extension Client {
    /// The members in the order in which a call asks them: from the one that last answered on.
    package var inOrder: [Endpoint] {
        let first = preferred % endpoints.count
        return Array(endpoints[first...] + endpoints[..<first])
    }

    /// Makes the next call begin at this member.
    func prefer(_ endpoint: Endpoint) {
        preferred = endpoints.firstIndex(of: endpoint) ?? preferred
    }

    /// A call that is cancelled sooner says nothing about its member.
    private static let leastSilence = Interval.milliseconds(500)

    /// Makes the next call begin at another member if this one has left an attempt unanswered. A call may have no time for a second attempt.
    func passOverIfSilent(_ endpoint: Endpoint, _ status: Status, since sent: Instant) {
        let wasSilent = status.code == .deadlineExceeded || status.code == .cancelled && loop.now - sent >= Self.leastSilence
        if wasSilent, endpoints[preferred % endpoints.count] == endpoint { preferred = (preferred + 1) % endpoints.count }
    }

    /// Takes the next member to ask out of `members`: the first one to which a connection stands. Connects to them one after
    /// the other, `connectStagger` apart, or at once when the one before has failed (RFC 8305, section 5). When none can be
    /// reached, it is the first of them: to ask it tells why.
    ///
    /// Nil when nobody is left, or only members that are silent: until `deadline`, or for `connectStagger` when others have
    /// answered in this round (`othersAnswer`).
    func nextMember(of members: inout [Endpoint], othersAnswer: Bool, until deadline: Instant) async -> Endpoint? {
        guard let first = members.first else { return nil }
        if members.count == 1 && !othersAnswer || channel(to: first).state == .ready { return members.removeFirst() }
        let news = ConnectionNews(loop)
        connectionNews.append(news)
        defer {
            connectionNews.removeAll { $0 === news }
            news.close()
        }
        var begun = 0
        var nextStart = loop.now
        while !Task.isCancelled, loop.now < deadline {
            let states = members[..<begun].map { channel(to: $0).state }
            if let place = states.firstIndex(of: .ready) { return members.remove(at: place) }
            let isWaiting = states.contains(.connecting)
            if begun < members.count, !isWaiting || loop.now >= nextStart {
                channel(to: members[begun]).connect()
                begun += 1
                nextStart = loop.now + options.connectStagger
                continue
            }
            guard isWaiting else { return members.removeFirst() }
            let isPatient = begun == members.count && !othersAnswer
            if !isPatient, loop.now >= nextStart { break }
            await news.wait(until: isPatient ? deadline : min(nextStart, deadline))
        }
        return nil
    }

    /// How long all members must fail a call before it gets new connections. Elections and slow links take less.
    private static let connectionPatience = Interval.seconds(2)

    /// Call this after a round in which no member served a call. Behind one name or a load balancer, only a new connection reaches
    /// another member. `wasRefused`: a member answered that it cannot serve, so silence is not the only sign of a useless connection.
    func replaceConnections(failingSince began: Instant, wasRefused: Bool) {
        guard loop.now - began >= min(Self.connectionPatience, options.timeout) else { return }
        for channel in channels.values { channel.leaveServer(ifSilentFor: wasRefused ? .zero : Self.connectionPatience) }
    }

    /// Whether TLS fails at every endpoint, which waiting does not cure. The other addresses of a name get `connectTimeout`.
    func isBarredByTLS(since began: Instant) -> Bool {
        loop.now - began >= options.connectTimeout && endpoints.allSatisfy { channels[$0]?.hasFailedInTLS == true }
    }

    /// Pauses if a call is over a rate limit, and has the time to try again. True: repeat the call.
    func pausesForRateLimit(_ status: Status, until deadline: Instant) async -> Bool {
        guard options.waitsForRateLimit, status.reason == .rateLimited else { return false }
        guard !Task.isCancelled, loop.now + options.maxBackoff + options.maxBackoff < deadline else { return false }
        await pause(options.maxBackoff)
        return true
    }

    /// In the order in which a person named the members.
    func ordered(_ attempts: [ClientError.Attempt]) -> [ClientError.Attempt] {
        endpoints.compactMap { endpoint in attempts.first { $0.endpoint == endpoint } }
    }

    /// Notes which members could not be asked, and why.
    func note(unasked members: [Endpoint], in attempts: inout [ClientError.Attempt]) {
        for member in members {
            let channel = channel(to: member)
            switch channel.state {
            case .connecting: attempts.note(member, ClientError.silence)
            case .transientFailure, .idle:
                if !channel.lastFailure.isEmpty { attempts.note(member, channel.lastFailure) }
            // There was no time left for it.
            case .ready, .closed: break
            }
        }
    }
}

/// What a call waits for that needs a member: something has happened to a connection, or it is time to try one more.
///
/// Confined to the client's loop.
final class ConnectionNews: @unchecked Sendable {
    private let loop: Loop
    private var timer: Timer!
    private var waiter: UnsafeContinuation<Void, Never>?

    init(_ loop: Loop) {
        self.loop = loop
        timer = Timer(loop) { [unowned self] in tell() }
    }

    /// Returns early when the task is cancelled.
    func wait(until instant: Instant, isolation: isolated (any Actor)? = #isolation) async {
        timer.start(at: instant)
        await withTaskCancellationHandler {
            await self.sleep(isolation: isolation)
        } onCancel: {
            // At the end of the turn: it waits by then, even when the task was cancelled before.
            loop.perform { self.tell() }
        }
        timer.stop()
    }

    private func sleep(isolation: isolated (any Actor)?) async {
        await withUnsafeContinuation { waiter = $0 }
    }

    func tell() {
        waiter?.resume()
        waiter = nil
    }

    func close() { timer.close() }
}
