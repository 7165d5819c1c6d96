extension JSONText {
    /// What is wrong with a text, and where: the byte's place, from 0.
    public struct Failure: Error, Equatable, Sendable, CustomStringConvertible {
        public var what: String
        public var at: Int
        /// The text is well-formed JSON, but not Unicode.
        public var isUnpairedSurrogate: Bool

        public init(_ what: String, at: Int, isUnpairedSurrogate: Bool = false) {
            self.what = what
            self.at = at
            self.isUnpairedSurrogate = isUnpairedSurrogate
        }

        public var description: String { "\(what) at byte \(at)" }
    }

    /// Deeper nesting is refused, so that no text can use up the stack.
    public static let maxDepth = 64
    /// Bounds the memory of a tree. A list of the largest default size has 786,432 items.
    public static let maxValues = 2_000_000
    /// These two bound the search for a repeated name.
    public static let maxMembers = 64
    public static let maxNameBytes = 256
    /// `String` compares and hashes a run of combining marks in quadratic time: 64 KB of them took 0.3 s.
    public static let maxCombiningMarks = 1_000

    /// Reads one JSON value and nothing behind it but blanks (RFC 8259), strictly: no member twice, no unpaired surrogates,
    /// no bytes that are not UTF-8. Whole numbers that fit are `unsigned`, or `integer` when they are negative.
    public init(reading bytes: Bytes, allowsTrailingCommas: Bool = false) throws(Failure) {
        var reader = JSONReader(bytes, allowsTrailingCommas: allowsTrailingCommas)
        self = try reader.readValue()
        guard reader.peek() == nil else { throw reader.expected("nothing after the value") }
    }

    /// Values that stand one behind the other, read as strictly. The rest behind `limit` of them is not read.
    public static func all(in bytes: Bytes, atMost limit: Int = .max) throws(Failure) -> [JSONText] {
        var reader = JSONReader(bytes)
        var values: [JSONText] = []
        var count = 0
        while values.count < limit, reader.peek() != nil { values.append(try reader.readValue(depth: 0, count: &count)) }
        return values
    }

    /// The member of an object with this name.
    public subscript(name: String) -> JSONText? {
        guard case .object(let members) = self else { return nil }
        return members.first { $0.0.hasSameBytes(as: name) }?.1
    }
}

extension String {
    /// Compares in linear time. `==` normalizes, which is quadratic in a run of combining marks.
    public func hasSameBytes(as other: String) -> Bool { utf8.count == other.utf8.count && utf8.elementsEqual(other.utf8) }
}

extension JSONReader {
    /// The next value as a tree, within `JSONText`'s limits.
    public mutating func readValue() throws(Failure) -> JSONText {
        var count = 0
        return try readValue(depth: 0, count: &count)
    }

    fileprivate mutating func readValue(depth: Int, count: inout Int) throws(Failure) -> JSONText {
        guard depth < JSONText.maxDepth else { throw failure("nested too deep") }
        count += 1
        guard count <= JSONText.maxValues else { throw failure("more than \(JSONText.maxValues) values") }
        switch peek() {
        case "{":
            try open("{")
            var members: [(String, JSONText)] = []
            while let name = try nextName(after: members.lazy.map { $0.0 }) {
                members.append((name, try readValue(depth: depth + 1, count: &count)))
            }
            return .object(members)
        case "[":
            try open("[")
            var values: [JSONText] = []
            while try hasItem(before: "]") { values.append(try readValue(depth: depth + 1, count: &count)) }
            return .array(values)
        case "\"": return .string(try readBoundedString())
        default: return try readScalar()
        }
    }

    private mutating func readBoundedString() throws(Failure) -> String {
        let text = try readString()
        guard text.utf8.count > 2 * JSONText.maxCombiningMarks, !text.utf8Span.isKnownASCII else { return text }
        var run = 0
        for scalar in text.unicodeScalars {
            let isMark =
                !scalar.isASCII && (scalar.properties.isGraphemeExtend || scalar.properties.canonicalCombiningClass != .notReordered)
            run = isMark ? run + 1 : 0
            if run > JSONText.maxCombiningMarks { throw failure("more than \(JSONText.maxCombiningMarks) combining marks in a row") }
        }
        return text
    }

    private mutating func readScalar() throws(Failure) -> JSONText {
        let start = position
        let value = try readLiteral { literal -> JSONText? in
            let first = Unicode.Scalar(literal[0])
            if first == "n" { return .null }
            if first == "t" || first == "f" { return .bool(first == "t") }
            let text = String(decoding: literal, as: UTF8.self)
            if first != "-", let number = UInt64(text) { return .unsigned(number) }
            return Int64(text).map(JSONText.integer) ?? Double(text).flatMap { $0.isFinite ? .number($0) : nil }
        }
        guard let value else { throw Failure("a number that is too large", at: start) }
        return value
    }
}
