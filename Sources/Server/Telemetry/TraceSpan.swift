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
        var scope = ByteWriter()
        scope.field(2) { span in
            span.field(1) { $0.write(context.trace.bigEndian) }
            span.field(2) { $0.write(context.span.bigEndian) }
            if context.parent != 0 { span.field(4) { $0.write(context.parent.bigEndian) } }
            span.field(5, name)
            span.field(6, serverKind)
            span.field(7, fixed: times.lowerBound)
            span.field(8, fixed: times.upperBound)
            span.fields(9, attributes)
            guard let error else { return }
            span.field(15) { status in
                status.field(2, error)
                status.field(3, errorCode)
            }
        }
        return scope.finish()
    }

    /// An `ExportTraceServiceRequest` around encoded spans.
    static func request(_ spans: [Bytes], resource attributes: [(String, Value)]) -> Bytes {
        var request = ByteWriter()
        request.field(1) { resourceSpans in
            resourceSpans.field(1) { $0.fields(1, attributes) }
            resourceSpans.field(2) { scopeSpans in
                scopeSpans.field(1) { $0.field(1, "swiftwaterd") }
                for span in spans { scopeSpans.write(span) }
            }
        }
        return request.finish()
    }
}

extension ByteWriter {
    fileprivate mutating func field(_ number: Int, _ fill: (inout ByteWriter) -> Void) {
        var inner = ByteWriter()
        fill(&inner)
        writeTag(field: number, .lengthDelimited)
        writeVarint(UInt64(inner.count))
        write(inner.finish())
    }

    fileprivate mutating func field(_ number: Int, _ text: String) { field(number) { $0.write(utf8: text) } }

    fileprivate mutating func field(_ number: Int, _ value: UInt64) {
        writeTag(field: number, .varint)
        writeVarint(value)
    }

    fileprivate mutating func field(_ number: Int, fixed value: UInt64) {
        writeTag(field: number, .fixed64)
        write(value)
    }

    fileprivate mutating func fields(_ number: Int, _ attributes: [(String, TraceSpan.Value)]) {
        for (key, value) in attributes {
            field(number) { pair in
                pair.field(1, key)
                switch value {
                case .text(let text): pair.field(2) { $0.field(1, text) }
                case .number(let number): pair.field(2) { $0.field(3, number) }
                }
            }
        }
    }
}
