public import Base

extension Wire {
    public static let maxGatheredCalls = 256
    /// Of a request, and of the values in a response.
    public static let maxGatheredBytes = 64 << 10

    /// The methods that `KV.Gather` carries, by their field in `GatheredCall` and `GatheredResult`.
    public enum GatheredMethod: Int, CaseIterable, Sendable {
        case get = 2
        case set = 3
        case strlen = 4
        case append = 6
        case transact = 8
        case increment = 11
        case putJob = 12

        public var path: String {
            switch self {
            case .get: Path.kvGet
            case .set: Path.kvSet
            case .strlen: Path.kvStrlen
            case .append: Path.kvAppend
            case .transact: Path.kvTransact
            case .increment: Path.kvIncrement
            case .putJob: Path.queuePut
            }
        }
    }

    /// A request or a response, as its own method would carry it.
    public struct GatheredMessage: Equatable, Sendable {
        public var method: GatheredMethod
        public var message: Bytes
        /// Of a request that belongs to a trace of its own.
        public var traceparent: String?

        public init(_ method: GatheredMethod, _ message: Bytes) {
            self.method = method
            self.message = message
        }

        fileprivate var field: ProtoField { .bytes(method.rawValue, message) }

        /// Nil unless exactly one of the fields is a known method's.
        fileprivate init?(among fields: ProtoFields) {
            let known = fields.all.filter { $0.bytes != nil && GatheredMethod(rawValue: $0.field) != nil }
            guard known.count == 1, let method = GatheredMethod(rawValue: known[0].field), let message = known[0].bytes else { return nil }
            self.init(method, message)
            let traceparentField = 14
            if fields.has(traceparentField) { traceparent = fields.text(traceparentField) }
        }

        /// A write's result cannot be left out of a full response, so it must be small. A malformed request is its handler's to refuse.
        fileprivate var hasSmallResult: Bool {
            guard method == .set || method == .transact, let fields = try? ProtoFields(decoding: message) else { return true }
            guard method == .transact else { return !fields.flag(Field.setWithPrevious) }
            guard !fields.has(Field.otherwise), let steps = try? fields.eachNested(1), !steps.isEmpty else { return false }
            // Protobuf would merge a repeated field.
            return steps.allSatisfy { $0.all.count == 1 && Self.hasSmallResult(step: $0, $0.all[0].field) }
        }

        private static func hasSmallResult(step: ProtoFields, _ field: Int) -> Bool {
            // `Operation` has the field numbers of `GatheredCall`.
            switch field {
            case GatheredMethod.set.rawValue: (try? step.nested(field).flag(Field.setWithPrevious)) == false
            case Field.deleteRange: (try? step.nested(field).flag(Field.deleteRangeWithPrevious)) == false
            case GatheredMethod.increment.rawValue, GatheredMethod.putJob.rawValue, Field.finishJobs: true
            default: false
            }
        }

        private enum Field {
            static let otherwise = 3
            static let deleteRange = 10
            static let finishJobs = 13
            static let setWithPrevious = 7
            static let deleteRangeWithPrevious = 4
        }
    }

    public struct CallError: Equatable, Sendable {
        public var code: UInt64
        public var message: String
        public var trailers: [String: String]

        public init(code: UInt64, message: String, trailers: [String: String]) {
            self.code = code
            self.message = message
            self.trailers = trailers
        }

        fileprivate var fields: [ProtoField] {
            let pairs = trailers.sorted(by: <).map { ProtoField.message(3, [.text(1, $0.key), .text(2, $0.value)]) }
            return [.number(1, code), .text(2, message)] + pairs
        }

        fileprivate init(_ fields: ProtoFields) throws(ByteReader.Failure) {
            let trailers = Dictionary(try fields.eachNested(3).map { ($0.text(1), $0.text(2)) }) { $1 }
            self.init(code: fields.number(1), message: fields.text(2), trailers: trailers)
        }
    }

    public enum GatheredResult: Equatable, Sendable {
        case response(GatheredMessage)
        case error(CallError)
        case sendAlone
    }
}

// The calls stay encoded, so that each one goes to its own method's handler.
extension Wire.Codec {
    public func encodeGather(_ calls: [Wire.GatheredMessage]) -> Bytes { Bytes(message: calls.map { .message(1, [$0.field]) }) }

    /// Nil stands for a call that must be sent alone.
    public func decodeGather(_ span: RawSpan) throws(Wire.DecodeFailure) -> [Wire.GatheredMessage?] {
        let calls = try elements(of: span, "GatherRequest") { fields throws(ByteReader.Failure) -> Wire.GatheredMessage? in
            Wire.GatheredMessage(among: fields).flatMap { $0.hasSmallResult ? $0 : nil }
        }
        guard calls.count <= Wire.maxGatheredCalls else { throw .tooManyCalls }
        return calls
    }

    public func encodeGatherResponse(_ results: [Wire.GatheredResult]) -> Bytes {
        let fields = results.map { result -> ProtoField in
            switch result {
            case .response(let response): .message(1, [response.field])
            case .error(let error): .message(1, [.message(1, error.fields)])
            case .sendAlone: .message(1, [])
            }
        }
        return Bytes(message: fields)
    }

    public func decodeGatherResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> [Wire.GatheredResult] {
        try elements(of: span, "GatherResponse") { fields throws(ByteReader.Failure) -> Wire.GatheredResult in
            if fields.has(1) { return .error(try Wire.CallError(fields.nested(1))) }
            return Wire.GatheredMessage(among: fields).map(Wire.GatheredResult.response) ?? .sendAlone
        }
    }

    private func elements<Element>(
        of span: RawSpan, _ name: String, _ read: (ProtoFields) throws(ByteReader.Failure) -> Element
    ) throws(Wire.DecodeFailure) -> [Element] {
        do { return try ProtoFields(decoding: Bytes(copying: span)).eachNested(1).map(read) } catch { throw .malformed(name) }
    }
}
