import Base

/// A malformed request.
struct BadRequest: Error {
    private let problem: String
    /// The way from the body to the faulty value; nil when the problem is not about a value.
    private var path: [String]?

    init(_ message: String) { problem = message }

    /// `predicate` continues a sentence whose subject is the faulty value.
    init(value predicate: String) { (problem, path) = (predicate, []) }

    static let wrongType = BadRequest(value: " has the wrong type")

    var message: String { (path.map { $0.isEmpty ? "the body" : $0.joined(separator: ".") } ?? "") + problem.abridged }

    /// Runs `read`, and adds `name` to the path of its error.
    static func within<T>(_ name: @autoclosure () -> String, _ read: () throws -> T) throws -> T {
        do {
            return try read()
        } catch var bad as BadRequest {
            bad.path?.insert(name(), at: 0)
            throw bad
        }
    }
}

/// A JSON object of which every member is known: a misspelled one is refused, not passed over.
struct Fields {
    private let object: JSONText

    init(_ json: JSONText, _ allowed: [String] = []) throws {
        try self.init(ignoringUnknown: json)
        if case .object(let members) = json, let (name, _) = members.first(where: { !allowed.contains($0.0) }) {
            throw fail("unknown field '\(name)'")
        }
    }

    /// Also refuses nested values, so that the loop never has a large tree to free.
    init(flat json: JSONText, _ allowed: [String]) throws {
        try self.init(json, allowed)
        for name in allowed {
            switch json[name] {
            case .array, .object: throw fail(name, "has the wrong type")
            default: break
            }
        }
    }

    init(ignoringUnknown json: JSONText) throws {
        guard case .object = json else { throw BadRequest.wrongType }
        object = json
    }

    func has(_ name: String) -> Bool { object[name] != nil }

    func get<T: JSONReadable>(_ name: String, as: T.Type = T.self) throws -> T {
        guard let value = try find(name, as: T.self) else { throw BadRequest(value: " lacks '\(name)'") }
        return value
    }

    /// Nil when it is absent; `null` is not absent.
    func find<T: JSONReadable>(_ name: String, as: T.Type = T.self) throws -> T? { try find(name, T.init(json:)) }

    func find<T>(_ name: String, _ read: (JSONText) throws -> T) throws -> T? {
        try object[name].map { value in try BadRequest.within(name) { try read(value) } }
    }

    func fail(_ message: String) -> BadRequest { BadRequest(value: ": \(message)") }

    func fail(_ name: String, _ message: String) -> BadRequest { BadRequest(member: name, message) }
}

extension BadRequest {
    fileprivate init(member name: String, _ message: String) { (problem, path) = (": \(message)", [name]) }
}

protocol JSONReadable: Sendable {
    init(json: JSONText) throws
}

extension JSONText {
    /// Parses a body of the native API, which has always allowed trailing commas.
    /// Skips a byte order mark, which Windows tools write (RFC 8259, section 8.1).
    init(body: Bytes) throws(Failure) {
        try self.init(
            reading: body.hasPrefix(Self.byteOrderMark) ? body[Self.byteOrderMark.count..<body.count] : body, allowsTrailingCommas: true)
    }

    private static let byteOrderMark: Bytes = [0xef, 0xbb, 0xbf]

    func items<T>(_ read: (JSONText) throws -> T) throws -> [T] {
        guard case .array(let items) = self else { throw BadRequest.wrongType }
        return try items.indices.map { place in try BadRequest.within("[\(place)]") { try read(items[place]) } }
    }
}

extension Array: JSONReadable where Element: JSONReadable {
    init(json: JSONText) throws { self = try json.items(Element.init(json:)) }
}

extension String: JSONReadable {
    init(json: JSONText) throws {
        guard case .string(let text) = json else { throw BadRequest.wrongType }
        self = text
    }
}

extension Bool: JSONReadable {
    init(json: JSONText) throws {
        guard case .bool(let value) = json else { throw BadRequest.wrongType }
        self = value
    }
}

extension JSONReadable where Self: FixedWidthInteger {
    init(json: JSONText) throws {
        let exact: Self? =
            switch json {
            case .unsigned(let number): Self(exactly: number)
            case .integer(let number): Self(exactly: number)
            // A larger one may have been rounded.
            case .number(let number): abs(number) < 0x1p53 ? Self(exactly: number) : nil
            default: throw BadRequest.wrongType
            }
        guard let exact else { throw BadRequest(value: " must be a whole number from \(Self.min) to \(Self.max)") }
        self = exact
    }
}

extension Int64: JSONReadable {}
extension UInt8: JSONReadable {}
extension UInt32: JSONReadable {}
extension UInt64: JSONReadable {}

extension Bytes: JSONReadable {
    /// A string, or `{"base64": "…"}`.
    init(json: JSONText) throws {
        if case .string(let text) = json {
            self.init(utf8: text)
            return
        }
        let fields = try Fields(json, ["base64"])
        guard let bytes = Bytes(base64: try fields.get("base64"), mustBeCanonical: false) else {
            throw fields.fail("base64", "not base 64")
        }
        self = bytes
    }
}

/// A 64-bit identity in JSON: a string of digits, since JavaScript's numbers cannot hold it.
struct JSONIdentity: JSONReadable, JSONWritable {
    var value: UInt64

    init(_ value: UInt64) { self.value = value }

    init(json: JSONText) throws {
        let text = try String(json: json)
        guard let value = UInt64(text), text.utf8.allSatisfy({ (0x30...0x39).contains($0) }) else {
            throw BadRequest(value: ": not a string of digits under 2^64")
        }
        self.value = value
    }

    var json: JSONOutput { String(value).json }
}
