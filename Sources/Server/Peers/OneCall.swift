import Base
import Consensus
import EventLoop
import GRPC
import Node
import Wire

/// A call to an address that may never be called again: over a connection that is made for it, and closed with its answer.
package enum OneCall {
    @discardableResult
    package static func make(
        on loop: Loop, to address: String, named name: String? = nil, by member: MemberOptions, token: String? = nil,
        pinnedTo host: String? = nil, _ path: MethodPath, _ message: Bytes, metadata: Metadata = Metadata(), timeout: Interval,
        completion: @escaping (UnaryResult) -> Void
    ) -> Channel {
        var route = member.route(toPeerAt: address, named: name, on: loop)
        route.options.connectTimeout = min(route.options.connectTimeout, timeout)
        route.options.maxMessageBytes = Peers.maxMessageBytes
        route.options.token = token
        route.options.pinnedAddress = host
        // Else a member that speaks no TLS yet fails the call before it is tried without.
        route.options.waitForReady = route.options.allowsPlain
        let channel = route.channel(on: loop)
        channel.unary(path, message: message, timeout: timeout, metadata: metadata) { result in
            channel.close()
            completion(result)
        }
        return channel
    }

    static func greet(
        _ hello: Hello, on loop: Loop, at address: String, pinnedTo host: String? = nil, by member: MemberOptions,
        completion: @escaping (Result<Hello, CallFailure>) -> Void
    ) {
        var channel: Channel?
        let message = Wire.Codec().encode(hello)
        channel = make(on: loop, to: address, by: member, pinnedTo: host, .hello, message, timeout: member.peerTimeouts.answer) { result in
            let answer = result.hello
            let isOfTLS = channel.take()?.wasRefusedInTLS ?? false
            guard case .failure(var failure) = answer else { return completion(answer) }
            if isOfTLS { failure.isOfTLS = true }
            // A member that is not ready may give no reason: it is outdated, or takes the caller for a stranger. It runs all the same.
            let isMemberRefusal = result.status.code == .unavailable && result.trailers[Metadata.notAppliedName] == "1"
            if isMemberRefusal, failure.cause == .other { failure.cause = .starting }
            completion(.failure(failure))
        }
    }

    /// The answer is nil when the call fails.
    package static func fetch(
        _ fetch: Fetch, _ header: Header, on loop: Loop, at address: String, named name: String?, by member: MemberOptions,
        completion: @escaping (Fetched?) -> Void
    ) {
        let codec = Wire.Codec()
        let timeout = fetch.isForData ? member.peerTimeouts.fetch : member.peerTimeouts.answer
        make(on: loop, to: address, named: name, by: member, .fetch, codec.encode(fetch, header), timeout: timeout) { result in
            completion(try? result.decoded { (span) throws(Wire.DecodeFailure) in try codec.decodeAnswer(to: fetch, span) }.get())
        }
    }
}

extension UnaryResult {
    /// Another member's answer, or why there is none.
    package func decoded<Answer>(_ decode: (RawSpan) throws(Wire.DecodeFailure) -> Answer) -> Result<Answer, CallFailure> {
        guard status.isOK else {
            return .failure(
                CallFailure(status.message, isUndone: neverSent || trailers[Metadata.notAppliedName] == "1", cause: status.reason))
        }
        do throws(Wire.DecodeFailure) {
            return .success(try message.withSpan { span throws(Wire.DecodeFailure) in try decode(span) })
        } catch {
            return .failure(CallFailure("malformed response: \(error.message)", isUndone: false))
        }
    }

    package var hello: Result<Hello, CallFailure> {
        decoded { (span) throws(Wire.DecodeFailure) in try Wire.Codec().decodeHello(span) }.mapError { failure in
            var failure = failure
            // A member checks a certificate's purpose and name after the handshake. A greeting has no other credentials.
            failure.isOfTLS = status.reason == .denied || status.code == .unauthenticated
            return failure
        }
    }
}
