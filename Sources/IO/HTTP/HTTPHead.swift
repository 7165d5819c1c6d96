/// Header fields in their order.
public typealias HTTPFields = [(name: String, value: String)]

/// The method, target and header fields of a request, in any version of HTTP.
public struct HTTPHead: Sendable {
    public let method: String
    /// Path and query, undecoded.
    public let target: String
    /// Names are in lower case. HTTP/2's `:authority` appears as `host`.
    public let fields: HTTPFields

    public init(method: String, target: String, fields: HTTPFields) { (self.method, self.target, self.fields) = (method, target, fields) }

    /// A repeated field's values are joined (RFC 9110, section 5.3; RFC 9113, section 8.2.3).
    public subscript(name: String) -> String? {
        var joined: String?
        for field in fields where field.name.utf8.count == name.utf8.count && field.name == name {
            joined = joined.map { $0 + (name == "cookie" ? "; " : ", ") + field.value } ?? field.value
        }
        return joined
    }

    public var contentLength: Int? { self["content-length"].flatMap { Int($0) } }

    /// A proxy may send a whole URL, whose authority then replaces `Host` (RFC 9112, section 3.2.2).
    var inOriginForm: HTTPHead {
        guard !target.hasPrefix("/"), let scheme = ["http://", "https://"].first(where: target.asciiLowercased.hasPrefix) else {
            return self
        }
        let rest = target.dropFirst(scheme.count)
        let end = rest.utf8.firstIndex(where: "/?".utf8.contains) ?? rest.endIndex
        return HTTPHead(
            method: method, target: (rest[end...].hasPrefix("/") ? "" : "/") + rest[end...],
            fields: [("host", String(rest[..<end]))] + fields.filter { $0.name != "host" })
    }

    var fieldBytes: Int { fields.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count } }

    /// Why no handler may see this request.
    var refusal: (status: Int, text: String)? {
        let bytes = fieldBytes
        guard bytes <= HTTPLimits.fieldBytes, fields.count <= HTTPLimits.fieldCount else {
            return (431, "the headers have over \(HTTPLimits.fieldBytes >> 10) KiB or \(HTTPLimits.fieldCount) fields\n")
        }
        guard target.utf8.allSatisfy({ $0 < 0x80 }) else { return (400, "the request target is not percent-encoded\n") }
        let most = HTTPLimits.fieldBytesBeyondASCII
        guard bytes > most, fields.reduce(0, { $0 + $1.value.utf8.count { $0 >= 0x80 } }) > most else { return nil }
        return (400, Self.notASCII)
    }

    static let notASCII = "the headers have over \(HTTPLimits.fieldBytesBeyondASCII >> 10) KiB that are not ASCII\n"
}

extension UnsafeRawBufferPointer {
    /// Counted before any `String` is made, because repairing invalid UTF-8 is slow.
    var countBeyondASCII: Int { reduce(0) { $0 &+ Int($1 >> 7) } }
}
