import Base
import HTTP

/// A request as the routes see it.
struct Asked: Sendable {
    let head: HTTPHead
    /// As it came: nothing decoded, without the query.
    let path: String
    /// What stands behind the question mark, undecoded.
    let query: Substring

    init(_ head: HTTPHead) {
        self.head = head
        let mark = head.target.utf8.firstIndex(of: UInt8(ascii: "?"))
        path = mark.map { String(head.target[..<$0]) } ?? head.target
        query = mark.map { head.target[$0...].dropFirst() } ?? ""
    }

    /// `GET` for HEAD, which differs in nothing but that the body is not sent (RFC 9110, section 9.3.2).
    var method: String { head.method == "HEAD" ? "GET" : head.method }

    /// Of the laboratory: `Authorization: Bearer TOKEN` (RFC 6750).
    var token: String? {
        let scheme = "Bearer "
        return head["authorization"].flatMap { $0.hasPrefix(scheme) ? String($0.dropFirst(scheme.count)) : nil }
    }

    func cookie(_ name: String) -> String? {
        guard let pairs = head["cookie"]?.utf8.split(whereSeparator: { $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: " ") }) else {
            return nil
        }
        let start = (name + "=").utf8
        return pairs.first { $0.starts(with: start) }.map { String(decoding: $0.dropFirst(start.count), as: UTF8.self) }
    }
}

/// Nil where a percent sign is not followed by two digits.
func percentDecoded(_ text: Substring) -> Bytes? {
    let (bytes, isValid) = Bytes(text.utf8).percentDecoded
    return isValid ? bytes : nil
}

/// The parameters of a query, each once; throws for one that is unknown or repeated.
struct Query {
    private var values: [String: Bytes] = [:]

    init(_ query: Substring, allowed: Set<String>) throws(BadRequest) {
        for part in query.utf8.split(separator: UInt8(ascii: "&"), maxSplits: allowed.count + 1).map(Substring.init) {
            let sign = part.utf8.firstIndex(of: UInt8(ascii: "=")) ?? part.endIndex
            // Not `contains`: `String` hashes a run of combining marks in quadratic time.
            let given = percentDecoded(part[..<sign])
            guard let name = allowed.first(where: { Bytes(utf8: $0) == given }) else {
                throw BadRequest("unknown parameter '\(part[..<sign].prefix(64))'")
            }
            guard let value = percentDecoded(part[sign...].dropFirst()) else {
                throw BadRequest("invalid percent-encoding in '\(name)': a percent sign must be followed by two hex digits")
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
