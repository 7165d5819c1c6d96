import Base
import FoundationEssentials

/// A request as the routes see it.
struct Asked: Sendable {
    /// `GET` for HEAD, which differs in nothing but that the body is not sent (RFC 9110, section 9.3.2).
    var method: String
    var isHead: Bool
    /// As it came: nothing decoded, without the query.
    var path: Substring
    /// What stands behind the question mark, undecoded.
    var query: Substring
    /// What a browser has heard of a stream of events that was interrupted.
    var lastEventID: String?
    /// Who asks, as the header says it.
    var authorization: String?
    var traceparent: String?
    /// An etcd client wants no answer from a member without a leader.
    var needsLeader = false
    var client = WorkThreads.Client()
    /// The token in the page's cookie.
    var cookie: String?
    /// Whether it came over TLS, and from a page of another site.
    var isSecure = false
    var isCrossSite = false
    var body = Data()
    /// Has something done when the client goes away before it is answered.
    var whenGone: @Sendable (_ leave: @escaping @Sendable () -> Void) -> Void = { _ in }

    /// Of the laboratory: `Authorization: Bearer TOKEN` (RFC 6750).
    var token: String? {
        let scheme = "Bearer "
        return authorization.flatMap { $0.hasPrefix(scheme) ? String($0.dropFirst(scheme.count)) : nil }
    }

    init(method: String, target: String, body: Data = Data()) {
        isHead = method == "HEAD"
        self.method = isHead ? "GET" : method
        let mark = target.utf8.firstIndex(of: UInt8(ascii: "?"))
        path = target[..<(mark ?? target.endIndex)]
        query = mark.map { target[target.index(after: $0)...] } ?? ""
        self.body = body
    }
}

/// Percent-decoding, once (RFC 3986, section 2.1). Nil where a percent sign is not followed by two digits. `+` is a plus.
func percentDecoded(_ text: Substring) -> Bytes? {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(text.utf8.count)
    var rest = text.utf8[...]
    while let byte = rest.popFirst() {
        guard byte == UInt8(ascii: "%") else {
            bytes.append(byte)
            continue
        }
        guard let high = rest.popFirst()?.hexDigit, let low = rest.popFirst()?.hexDigit else { return nil }
        bytes.append(UInt8(high << 4 | low))
    }
    return Bytes(bytes)
}

extension UInt8 {
    fileprivate var hexDigit: Int? { Character(Unicode.Scalar(self)).hexDigitValue }
}

/// The parameters of a query, each once; throws for one that is unknown or repeated.
struct Query {
    private var values: [String: Bytes] = [:]

    init(_ query: Substring, allowed: Set<String>) throws(BadRequest) {
        for part in query.split(separator: "&") {
            let sign = part.firstIndex(of: "=") ?? part.endIndex
            // Not `contains`: `String` hashes a run of combining marks in quadratic time.
            let given = percentDecoded(part[..<sign])
            guard let name = allowed.first(where: { Bytes(utf8: $0) == given }) else {
                throw BadRequest("there is no parameter '\(part[..<sign])'")
            }
            guard let value = percentDecoded(part[sign...].dropFirst()) else {
                throw BadRequest("in '\(name)' a percent sign is not followed by two digits")
            }
            guard values.updateValue(value, forKey: name) == nil else { throw BadRequest("'\(name)' occurs twice") }
        }
    }

    subscript(name: String) -> Bytes? { values[name] }

    func number(_ name: String) throws(BadRequest) -> UInt64? {
        guard let text = values[name] else { return nil }
        guard let value = UInt64(text.utf8String ?? ""), text[0] != UInt8(ascii: "+") else {
            throw BadRequest("'\(name)' must be a whole number")
        }
        return value
    }
}

/// What is wrong with a request, for a person.
struct BadRequest: Error {
    var message: String
    init(_ message: String) { self.message = message }

    static let clientHasGone = BadRequest("the client has gone")
}
