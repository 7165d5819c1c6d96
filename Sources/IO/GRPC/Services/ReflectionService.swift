public import Base

/// grpc.reflection.v1.ServerReflection (proto/grpc/reflection/v1/reflection.proto): lets grpcurl and its like ask a
/// server what it can do. The same service answers as v1alpha, which older tools ask for.
public final class ReflectionService: @unchecked Sendable {
    private unowned let server: GRPCServer
    private let index: DescriptorIndex

    /// A request names a symbol or a file, and comes back with the answer.
    private static let maxRequestBytes = 4096

    /// `files` is a serialized google.protobuf.FileDescriptorSet. Throws when it is none. Files named in `hidden` are not
    /// known here.
    public init(on server: GRPCServer, files: Bytes, except hidden: Set<Bytes> = []) throws(ByteReader.Failure) {
        self.server = server
        index = try DescriptorIndex(files, except: hidden)
        for path: MethodPath in [
            "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
            "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
        ] {
            server.register(stream: path, maxMessageBytes: Self.maxRequestBytes) { [self] call in
                call.onMessage = { [self, unowned call] request in answer(Bytes(copying: request), on: call) }
                call.onHalfClose = { [unowned call] in call.finish() }
            }
        }
    }

    private func answer(_ request: Bytes, on call: ServerCall) {
        guard call.isWritable else {
            return call.fail(Status(.resourceExhausted, "too many unread responses: read them before sending more requests"))
        }
        do throws(ByteReader.Failure) {
            call.send(try response(to: request))
        } catch {
            call.fail(Status(.invalidArgument, "malformed ServerReflectionRequest"))
        }
    }

    // MARK: Messages

    private enum Field {
        static let validHost = 1
        static let originalRequest = 2
        static let fileDescriptors = 4
        static let extensionNumbers = 5
        static let services = 6
        static let error = 7
    }

    private func response(to request: Bytes) throws(ByteReader.Failure) -> Bytes {
        let fields = try ProtoFields(decoding: request)
        // A oneof: the last one counts, and only that one may cost an answer.
        let question = fields.all.last { 3...7 ~= $0.field && $0.bytes != nil }?.field ?? 0
        let host: [ProtoField] = fields.bytes(1).isEmpty ? [] : [.bytes(Field.validHost, fields.bytes(1))]
        return Bytes(message: host + [.bytes(Field.originalRequest, request), try answer(to: question, fields.bytes(question))])
    }

    private func answer(to field: Int, _ value: Bytes) throws(ByteReader.Failure) -> ProtoField {
        switch field {
        case 3: files(index.file(named: value), "file", value)
        case 4: files(index.file(declaring: value), "symbol", value)
        case 5: extensionFile(try ProtoFields(decoding: value))
        case 6: extensionNumbers(of: value)
        case 7: services()
        default: error(.invalidArgument, "unsupported reflection request")
        }
    }

    /// FileDescriptorResponse: the file and all that it imports, as far as they are known.
    private func files(_ file: Int?, _ kind: String, _ name: Bytes) -> ProtoField {
        guard let file else { return error(.notFound, "unknown \(kind): \(name)") }
        return .message(Field.fileDescriptors, index.closure(of: file).map { .bytes(1, $0) })
    }

    private func extensionFile(_ request: ProtoFields) -> ProtoField {
        files(index.file(extending: request.bytes(1), number: request.number(2)), "extension \(request.number(2)) of", request.bytes(1))
    }

    /// ExtensionNumberResponse.
    private func extensionNumbers(of type: Bytes) -> ProtoField {
        guard index.file(declaring: type) != nil else { return error(.notFound, "unknown type: \(type)") }
        var numbers = ByteWriter()
        for number in index.extensionNumbers(of: type) { numbers.writeVarint(number) }
        let packed = numbers.finish()
        return .message(Field.extensionNumbers, [.bytes(1, type)] + (packed.isEmpty ? [] : [.bytes(2, packed)]))
    }

    /// ListServiceResponse: the services that have methods here.
    private func services() -> ProtoField {
        var names: [Bytes] = []
        for method in server.methods {
            // "/package.Service/Method"
            let path = method.bytes
            guard let end = (1..<path.count).last(where: { path[$0] == UInt8(ascii: "/") }) else { continue }
            let name = path[1..<end]
            if names.last != name { names.append(name) }
        }
        return .message(Field.services, names.map { .message(1, [.bytes(1, $0)]) })
    }

    /// ErrorResponse.
    private func error(_ code: StatusCode, _ message: String) -> ProtoField {
        .message(Field.error, [.number(1, UInt64(code.rawValue)), .text(2, message)])
    }
}
