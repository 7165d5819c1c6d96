import FoundationEssentials
import HTTPTypes
import HummingbirdCore
import Keyspace
import NIOCore
import NIOHTTPTypes
import Replica
import Server

/// The body of a request: taken in only as far as there is room for it.
struct IncomingBody {
    /// Whether the client waits to be told that it may send it (RFC 9110, section 10.1.1).
    private(set) var isAwaited: Bool
    private let request: HummingbirdCore.Request
    private let channel: any Channel
    private let limits: GatewayLimits

    init(_ request: HummingbirdCore.Request, _ channel: any Channel, _ limits: GatewayLimits) {
        self.request = request
        self.channel = channel
        self.limits = limits
        isAwaited = request.headers[.expect]?.lowercased() == "100-continue"
    }

    /// All of it, counted before it is kept; `held` is the room that it takes.
    mutating func read(_ traffic: Traffic, from host: Substring, _ held: inout [Shares.Place]) async throws -> Data {
        if let length = request.headers[.contentLength].flatMap(Int.init), length > limits.bodyBytes, isAwaited {
            throw Refused.tooLarge(limits.bodyBytes)
        }
        if isAwaited {
            isAwaited = false
            channel.writeAndFlush(HTTPResponsePart.head(HTTPResponse(status: .continue)), promise: nil)
        }
        var data = Data()
        var refused: Refused?
        var dropped = 0
        for try await chunk in request.body {
            let counted = min(chunk.readableBytes, data.count + chunk.readableBytes - limits.uncountedBodyBytes)
            if refused == nil, data.count + chunk.readableBytes > limits.bodyBytes {
                refused = .tooLarge(limits.bodyBytes)
            } else if refused == nil, counted > 0 {
                if let room = traffic.take(counted, of: limits.bodyBytesHeld, for: host) { held.append(room) } else { refused = .noRoom }
            }
            guard let refused else {
                data.append(contentsOf: chunk.readableBytesView)
                continue
            }
            (data, held) = (Data(), [])
            dropped += chunk.readableBytes
            if dropped > limits.bodyBytesDropped { throw refused }
        }
        if let refused { throw refused }
        return data
    }

    /// Why a body was not kept.
    enum Refused: Error {
        case tooLarge(Int)
        case noRoom

        var reply: Reply {
            switch self {
            case .tooLarge(let limit):
                Reply.refusal(
                    Failure(.resourceExhausted, "the body is over \(limit) bytes; send it in parts, or raise --max-request-size"))
            case .noRoom: Reply.refusal(.tooManyWaiting)
            }
        }
    }
}
