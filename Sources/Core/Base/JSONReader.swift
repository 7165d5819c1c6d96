/// Reads JSON (RFC 8259) a token at a time, from one chunk of input after another.
///
/// Foundation's decoder needs the whole text in memory, has no limits, and accepts a repeated name.
public struct JSONReader {
    public typealias Failure = JSONText.Failure

    /// Counted from 1. CR, LF and CRLF each end a line.
    public private(set) var line = 1
    public var position: Int { chunkStart + offset }

    private let allowsTrailingCommas: Bool
    private let maxTokenBytes: Int
    private let nextChunk: () -> Bytes
    private var chunk: Bytes
    /// The memory of `chunk`, read without counting references.
    private var memory: UnsafeRawBufferPointer
    private var chunkStart = 0
    private var offset = 0
    private var positionAfterReturn = -1
    private var isBeforeFirstItem = false

    /// `nextChunk` continues `start`, and returns no bytes at the end. It is called only when another byte is needed.
    public init(
        _ start: Bytes = Bytes(), allowsTrailingCommas: Bool = false, maxTokenBytes: Int = .max,
        nextChunk: @escaping () -> Bytes = { Bytes() }
    ) {
        chunk = start
        memory = start.withUnsafeBytes { $0 }
        self.allowsTrailingCommas = allowsTrailingCommas
        self.maxTokenBytes = maxTokenBytes
        self.nextChunk = nextChunk
    }

    /// The next byte after any white space; nil at the end.
    @inline(__always)
    public mutating func peek() -> Unicode.Scalar? {
        offset < memory.count && memory[offset] > 0x20 ? Unicode.Scalar(memory[offset]) : skipWhiteSpace()
    }

    private mutating func skipWhiteSpace() -> Unicode.Scalar? {
        while let byte = current() {
            guard byte == " " || byte == "\t" || byte == "\n" || byte == "\r" else { return byte }
            if byte == "\r" || byte == "\n" && position != positionAfterReturn { line += 1 }
            if byte == "\r" { positionAfterReturn = position + 1 }
            _ = readRun(from: offset + 1) { $0 == " " }
        }
        return nil
    }

    /// Reads the `{` or `[` of an object or array.
    public mutating func open(_ bracket: Unicode.Scalar) throws(Failure) {
        guard peek() == bracket else { throw expected(bracket == "{" ? "a JSON object" : "an array") }
        offset += 1
        isBeforeFirstItem = true
    }

    /// Whether another element or member follows. If none does, reads the closing `bracket`.
    @inline(__always)
    public mutating func hasItem(before bracket: Unicode.Scalar) throws(Failure) -> Bool {
        let isFirst = exchange(&isBeforeFirstItem, with: false)
        if peek() != bracket {
            if isFirst { return true }
            guard take(",") else { throw expected("',' or '\(bracket)'") }
            guard allowsTrailingCommas, peek() == bracket else { return true }
        }
        offset += 1
        return false
    }

    /// The name of the next member, which must differ from the `earlier` ones; nil at the end of the object.
    public mutating func nextName(after earlier: some Collection<String>) throws(Failure) -> String? {
        guard try hasItem(before: "}") else { return nil }
        guard peek() == "\"" else { throw expected(Self.name) }
        let name = try readString()
        guard name.utf8.count <= JSONText.maxNameBytes else { throw failure("a name of more than \(JSONText.maxNameBytes) bytes") }
        guard earlier.count < JSONText.maxMembers else { throw failure("an object of more than \(JSONText.maxMembers) fields") }
        guard !earlier.contains(where: name.hasSameBytes) else { throw failure("duplicate field '\(Bytes(utf8: name))'") }
        try readColon()
        return name
    }

    /// Enters an object, and skips to the value of its first member with this name. False if it has none.
    public mutating func find(_ name: Bytes) throws(Failure) -> Bool {
        try open("{")
        while try hasItem(before: "}") {
            if try readUncheckedName() == name { return true }
            try skipValue()
        }
        return false
    }

    /// Checks only the grammar: the value may have any depth, repeated names, and strings that are not Unicode.
    public mutating func skipValue() throws(Failure) {
        var closers: [Unicode.Scalar] = []
        repeat {
            switch peek() {
            case let bracket? where bracket == "{" || bracket == "[":
                try open(bracket)
                closers.append(bracket == "{" ? "}" : "]")
            case "\"": try readQuoted(pairsSurrogates: false) { _ in }
            default: _ = try readLiteral()
            }
            while let closer = closers.last, try !hasItem(before: closer) { closers.removeLast() }
            if closers.last == "}" { _ = try readUncheckedName() }
        } while !closers.isEmpty
    }

    private static let name = "a field name in double quotes"

    private mutating func readUncheckedName() throws(Failure) -> Bytes {
        guard peek() == "\"" else { throw expected(Self.name) }
        let name = try readQuoted(pairsSurrogates: false) { Bytes(copying: $0) }
        try readColon()
        return name
    }

    private mutating func readColon() throws(Failure) {
        guard peek() == ":" else { throw expected("':'") }
        offset += 1
    }

    // MARK: Literals

    /// A number, `true`, `false` or `null`, as written.
    public mutating func readLiteral() throws(Failure) -> String {
        try readLiteral { String(decoding: $0, as: UTF8.self) }
    }

    @inline(__always)
    mutating func readLiteral<Value>(_ convert: (UnsafeRawBufferPointer) -> Value) throws(Failure) -> Value {
        guard let first = peek(), Self.isInLiteral(first) else { throw expected("a value") }
        let start = position
        var text = readRun(from: offset, while: Self.isInLiteral)
        var joined = Bytes()
        defer { extendLifetime(joined) }
        if offset == memory.count {
            joined = Bytes(copying: text)
            while joined.count <= maxTokenBytes, let byte = current(), Self.isInLiteral(byte) {
                joined = joined.appending(Bytes(copying: readRun(from: offset, while: Self.isInLiteral)))
            }
            text = joined.withUnsafeBytes { $0 }
        }
        try checkLength(text.count, from: start)
        let word: StaticString = first == "t" ? "true" : first == "f" ? "false" : "null"
        guard first < "a" ? Self.isNumber(text) : word.withUTF8Buffer({ Bytes.order(text, UnsafeRawBufferPointer($0)) == 0 }) else {
            throw Failure("expected a value, found '\(Bytes(text.prefix(40)))'", at: start)
        }
        return convert(text)
    }

    private static func isInLiteral(_ byte: Unicode.Scalar) -> Bool {
        isDigit(byte) || 0x61...0x7a ~= byte.value | 0x20 || byte == "-" || byte == "+" || byte == "."
    }

    private static func isDigit(_ byte: Unicode.Scalar) -> Bool { byte.value &- 0x30 < 10 }

    private static func isNumber(_ text: UnsafeRawBufferPointer) -> Bool {
        func byte(_ place: Int) -> Unicode.Scalar { place < text.count ? Unicode.Scalar(text[place]) : " " }
        /// Without a digit, the result is beyond the text.
        func afterDigits(_ start: Int) -> Int {
            var end = start
            while isDigit(byte(end)) { end += 1 }
            return end > start ? end : .max
        }
        var end = byte(0) == "-" ? 1 : 0
        end = byte(end) == "0" ? end + 1 : afterDigits(end)
        if byte(end) == "." { end = afterDigits(end + 1) }
        if byte(end) == "e" || byte(end) == "E" { end = afterDigits(byte(end + 1) == "+" || byte(end + 1) == "-" ? end + 2 : end + 1) }
        return end == text.count
    }

    // MARK: Strings

    public mutating func readString() throws(Failure) -> String {
        try readValidated { try? String(copying: UTF8Span(validating: $0.assumingMemoryBound(to: UInt8.self).span)) }
    }

    /// A string's valid UTF-8.
    public mutating func readUTF8() throws(Failure) -> Bytes {
        try readValidated {
            let bytes = Bytes(copying: $0)
            return bytes.isValidUTF8 ? bytes : nil
        }
    }

    @inline(__always)
    private mutating func readValidated<Text>(_ validate: (UnsafeRawBufferPointer) -> Text?) throws(Failure) -> Text {
        guard peek() == "\"" else { throw expected("a string") }
        let start = position
        if let text = try readQuoted(pairsSurrogates: true, validate) { return text }
        throw Failure("a string that is not UTF-8; convert the text, or use base64 for binary data", at: start)
    }

    @inline(__always)
    private mutating func readQuoted<Text>(pairsSurrogates: Bool, _ copy: (UnsafeRawBufferPointer) -> Text) throws(Failure) -> Text {
        let start = position
        offset += 1
        let plain = readPlainRun()
        try checkLength(plain.count, from: start)
        guard offset < memory.count, memory[offset] == UInt8(ascii: "\"") else {
            return try readRest(after: plain, from: start, pairsSurrogates: pairsSurrogates).withUnsafeBytes(copy)
        }
        offset += 1
        defer { extendLifetime(chunk) }
        return copy(plain)
    }

    /// For a string that has escapes, or continues in another chunk.
    private mutating func readRest(after plain: UnsafeRawBufferPointer, from start: Int, pairsSurrogates: Bool) throws(Failure) -> Bytes {
        var text = ByteWriter(capacity: plain.count + 64)
        text.write(plain)
        while text.count <= maxTokenBytes, let byte = current(), byte >= " " {
            guard byte == "\"" || byte == "\\" else {
                text.write(readPlainRun())
                continue
            }
            offset += 1
            if byte == "\"" { return text.finish() }
            let scalar = try readEscape(pairsSurrogates: pairsSurrogates)
            if scalar.isASCII { text.write(UInt8(ascii: scalar)) } else { UTF8.encode(scalar) { text.write($0) } }
        }
        try checkLength(text.count, from: start)
        let isCut = current().map { $0 == "\n" || $0 == "\r" } ?? true
        throw failure(isCut ? "unterminated string" : "an unescaped control character in a string")
    }

    /// Reads up to a quote, a backslash or a control character, at first eight bytes at a time.
    @inline(__always)
    private mutating func readPlainRun() -> UnsafeRawBufferPointer {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var end = offset
        while end &+ 8 <= memory.count {
            let word = memory.loadUnaligned(fromByteOffset: end, as: UInt64.self).littleEndian
            // Subtracting borrows from a byte's top bit only if the byte is one of those.
            let borrows = (word &- 0x20 * ones) | ((word ^ (0x22 * ones)) &- ones) | ((word ^ (0x5c * ones)) &- ones)
            let found = borrows & ~word & (0x80 * ones)
            end &+= found.trailingZeroBitCount >> 3
            if found != 0 { return readRun(from: end) { _ in false } }
        }
        return readRun(from: end) { $0 >= " " && $0 != "\"" && $0 != "\\" }
    }

    private mutating func readEscape(pairsSurrogates: Bool) throws(Failure) -> Unicode.Scalar {
        guard let kind = current() else { throw failure("unterminated string") }
        offset += 1
        switch kind {
        case "\"", "\\", "/": return kind
        case "b": return "\u{8}"
        case "f": return "\u{c}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            let unit = try readCodeUnit()
            if let scalar = Unicode.Scalar(unit) { return scalar }
            guard pairsSurrogates else { return "\u{fffd}" }
            guard UTF16.isLeadSurrogate(unit), take("\\"), take("u"), case let trail = try readCodeUnit(), UTF16.isTrailSurrogate(trail)
            else { throw Failure("unpaired surrogate", at: position, isUnpairedSurrogate: true) }
            return Unicode.Scalar(0x1_0000 + UInt32(unit & 0x3ff) << 10 + UInt32(trail & 0x3ff))!
        default: throw Failure(#"invalid escape sequence; write a backslash as \\"#, at: position - 1)
        }
    }

    private mutating func readCodeUnit() throws(Failure) -> UInt16 {
        var unit: UInt16 = 0
        for _ in 0..<4 {
            guard let byte = current(), Self.isDigit(byte) || 0x61...0x66 ~= byte.value | 0x20 else {
                throw expected(#"four hexadecimal digits after \u"#)
            }
            unit = unit << 4 | UInt16(byte.value & 15 + (Self.isDigit(byte) ? 0 : 9))
            offset += 1
        }
        return unit
    }

    // MARK: Bytes

    @inline(__always)
    private mutating func current() -> Unicode.Scalar? { offset < memory.count || refill() ? Unicode.Scalar(memory[offset]) : nil }

    private mutating func refill() -> Bool {
        chunkStart += offset
        offset = 0
        chunk = nextChunk()
        memory = chunk.withUnsafeBytes { $0 }
        return !chunk.isEmpty
    }

    @inline(__always)
    private mutating func take(_ byte: Unicode.Scalar) -> Bool {
        guard current() == byte else { return false }
        offset += 1
        return true
    }

    /// Reads the bytes up to `known`, and on within the chunk. The result is valid until the next chunk is read.
    @inline(__always)
    private mutating func readRun(from known: Int, while isPart: (Unicode.Scalar) -> Bool) -> UnsafeRawBufferPointer {
        var end = known
        while end < memory.count, isPart(Unicode.Scalar(memory[end])) { end &+= 1 }
        defer { offset = end }
        return UnsafeRawBufferPointer(start: memory.baseAddress?.advanced(by: offset), count: end &- offset)
    }

    // MARK: Failures

    func failure(_ what: String) -> Failure { Failure(what, at: position) }

    @inline(__always)
    private func checkLength(_ count: Int, from start: Int) throws(Failure) {
        guard count <= maxTokenBytes else { throw Failure("a value exceeds the limit of \(maxTokenBytes >> 20) MiB", at: start) }
    }

    /// The failure for the next word or character, which it consumes.
    public mutating func expected(_ what: String) -> Failure {
        let start = position
        var bytes: [UInt8] = []
        let isWord = current().map(Self.isInLiteral) ?? false
        let length = isWord ? 40 : current().map { max(1, (~UInt8($0.value)).leadingZeroBitCount) } ?? 0
        while bytes.count < length, let byte = current(), isWord ? Self.isInLiteral(byte) : bytes.isEmpty || !byte.isASCII {
            bytes.append(UInt8(byte.value))
            offset += 1
        }
        let found =
            switch String(validating: bytes, as: UTF8.self)?.unicodeScalars.first {
            case _ where bytes.isEmpty: "the end of the input"
            case nil, "\0"?, "\u{1a}"?: "text that is not UTF-8"
            case "\u{feff}"?: "a byte order mark"
            case let scalar?:
                "!"..."~" ~= scalar ? "'\(String(decoding: bytes, as: UTF8.self))'" : "the character \(scalar.escaped(asASCII: true))"
            }
        return Failure("expected \(what), found \(found)", at: start)
    }
}
