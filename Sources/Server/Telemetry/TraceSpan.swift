import Base

/// One request as this member served it. The field numbers are those of opentelemetry/proto/trace/v1/trace.proto and common.proto.
struct TraceSpan {
    enum Value {
        case text(String)
        case number(UInt64)
    }

    var context: TraceContext
    var name: String
    /// Nanoseconds since 1970.
    var times: ClosedRange<UInt64>
    var attributes: [(String, Value)]
    /// The name of a status code that blames the server.
    var error: String?

    /// As an element of `ScopeSpans.spans`.
    var encoded: Bytes {
        let (serverKind, errorCode): (UInt64, UInt64) = (2, 2)
        var span: [ProtoField] = [.bytes(1, Self.bytes(of: context.trace)), .bytes(2, Self.bytes(of: context.span))]
        if context.parent != 0 { span.append(.bytes(4, Self.bytes(of: context.parent))) }
        span += [.text(5, name), .number(6, serverKind), .fixed64(7, times.lowerBound), .fixed64(8, times.upperBound)]
        span += Self.fields(9, attributes)
        if let error { span.append(.message(15, [.text(2, error), .number(3, errorCode)])) }
        return Bytes(message: [.message(2, span)])
    }

    /// An `ExportTraceServiceRequest` around encoded spans.
    static func request(_ spans: [Bytes], resource attributes: [(String, Value)]) -> Bytes {
        let scope = Bytes(message: [.message(1, [.text(1, "swiftwaterd")])])
        return Bytes(message: [.message(1, [.message(1, fields(1, attributes)), .bytes(2, Bytes(joining: [scope] + spans))])])
    }

    private static func bytes(of id: some FixedWidthInteger) -> Bytes { withUnsafeBytes(of: id.bigEndian) { Bytes(copying: $0) } }

    private static func fields(_ field: Int, _ attributes: [(String, Value)]) -> [ProtoField] {
        attributes.map { key, value in
            switch value {
            case .text(let text): .message(field, [.text(1, key), .message(2, [.text(1, text)])])
            case .number(let number): .message(field, [.text(1, key), .message(2, [.number(3, number)])])
            }
        }
    }
}
