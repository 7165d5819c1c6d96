import Base
import GRPC
import Server
import Wire

/// `KV.Gather`, which runs the handlers of other methods.
enum GatherService {
    private typealias Handlers = [Wire.GatheredMethod: (name: LoadName, handle: Methods.Unary)]

    /// Those methods must be registered already.
    static func register(on methods: Methods) {
        var handlers: Handlers = [:]
        for method in Wire.GatheredMethod.allCases {
            guard case .unary(let handle)? = methods.all[method.path]?.handler else { preconditionFailure("\(method.path) is missing") }
            handlers[method] = (LoadName(Bytes(utf8: method.path)), handle)
        }
        methods.unary(Wire.Path.kvGather, maxMessageBytes: Wire.maxGatheredBytes) { carrier, message throws(Wire.DecodeFailure) in
            run(try carrier.codec.decodeGather(message), on: carrier, handlers)
        }
    }

    private static func run(_ requests: [Wire.GatheredMessage?], on carrier: Call, _ handlers: Handlers) {
        Gathering.run(requests.count, on: carrier) { gathering in
            for request in requests {
                guard let request, let (name, handle) = handlers[request.method] else {
                    gathering.skip()
                    continue
                }
                gathering.add(name, bytes: request.message.count, traceparent: request.traceparent) { call in
                    request.message.withSpan { span in
                        do throws(Wire.DecodeFailure) { try handle(call, span) } catch { call.fail(error) }
                    }
                }
            }
        } respond: { endings in
            carrier.reply(carrier.codec.encodeGatherResponse(zip(requests, endings).map { result(of: $0, $1) }))
        }
    }

    private static func result(of request: Wire.GatheredMessage?, _ ending: Gathering.Ending) -> Wire.GatheredResult {
        switch (request, ending) {
        case (let request?, .response(let message)):
            return .response(Wire.GatheredMessage(request.method, message))
        case (_, .failure(let status, let metadata)):
            var trailers = Dictionary(metadata.entries.map { ($0.name, $0.value.utf8String ?? "") }) { $1 }
            trailers["swiftwater-reason"] = status.reason.wireName
            return .error(Wire.CallError(code: UInt64(status.code.rawValue), message: status.message, trailers: trailers))
        default:
            return .sendAlone
        }
    }
}
