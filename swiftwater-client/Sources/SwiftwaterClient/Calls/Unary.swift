#if NIO
import GRPCCore
import SwiftProtobuf
import SwiftwaterProtobuf
import Synchronization

/// An attempt with one response, as a ``Lane`` sees it.
protocol UnaryCall: AnyObject, Sendable {
    var attempt: Attempt { get }
    /// The call as a part of KV.Gather; nil if it must go alone.
    var gathered: ProtoGatheredCall.OneOf_Request? { get }
    var size: Int { get }

    /// Gives `finish` the status of a call that has failed.
    func sendAlone(then finish: @escaping @Sendable (RPCError?) -> Void)
    func succeed(with result: ProtoGatheredResult)
    func fail(with status: RPCError)
}

final class Unary<Request: Message, Response: Message>: UnaryCall {
    let attempt: Attempt
    let gathered: ProtoGatheredCall.OneOf_Request?
    let size: Int
    let response = Promise<Response>()
    private let method: RPC.Method<Request, Response>
    private let request: Request

    init(_ method: RPC.Method<Request, Response>, _ request: Request, _ attempt: Attempt) {
        self.method = method
        self.request = request
        self.attempt = attempt
        gathered = method.gathering?.pack(request)
        size = gathered?.size ?? 0
    }

    func sendAlone(then finish: @escaping @Sendable (RPCError?) -> Void) {
        let isUnwanted = Atomic(false)
        attempt.connection.start(method, metadata: attempt.metadata(adding: attempt.trace), timeout: attempt.timeout) { [self] in
            if attempt.willSend() { return request }
            isUnwanted.store(true, ordering: .relaxed)
            throw CancellationError()
        } then: { [self] result in
            switch result {
            case .success(let answer):
                finish(nil)
                attempt.noteAnswer()
                response.succeed(answer)
            case .failure where isUnwanted.load(ordering: .relaxed):
                finish(nil)
            case .failure(let status):
                finish(status)
                fail(with: status)
            }
        }
    }

    func succeed(with result: ProtoGatheredResult) {
        if let gathering = method.gathering { response.succeed(gathering.unpack(result)) }
    }

    func fail(with status: RPCError) { attempt.fail(response, with: status) }
}
#endif
