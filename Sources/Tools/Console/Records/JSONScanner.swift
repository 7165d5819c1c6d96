import Base

/// A problem with the content of an import file.
struct MalformedInput: Error {
    var line: Int
    var problem: String
}

/// A streaming JSON parser (RFC 8259) that holds one string at a time.
///
/// `JSONText` needs the whole document in memory, and its limits for requests reject some values that a store can hold.
final class JSONScanner {
    /// Room for the largest possible value, 15 MiB, in base64.
    static let maxStringBytes = 32 << 20
    private static let maxLiteralBytes = 64

    private let file: ImportFile
    private var chunk: [UInt8] = []
    private var offset = 0
    private(set) var line = 1
    private var isAfterReturn = false

    init(_ file: ImportFile) { self.file = file }

    func malformed(_ problem: String) -> MalformedInput { MalformedInput(line: line, problem: problem) }

    func expected(_ what: String) throws -> MalformedInput {
        let found = try current().map { Quoting.quoted([$0]) } ?? "the end of the file"
        return malformed("expected \(what), found \(found)")
    }

    private func current() throws -> UInt8? {
        if offset == chunk.count { (chunk, offset) = (try file.nextChunk(), 0) }
        return chunk.isEmpty ? nil : chunk[offset]
    }

    private func nextByte() throws -> Unicode.Scalar? {
        guard let byte = try current() else { return nil }
        offset += 1
        return Unicode.Scalar(byte)
    }

    /// The next byte after any white space; nil at the end of the file.
    func peek() throws -> Unicode.Scalar? {
        while let byte = try current() {
            if byte == 0x0d || byte == 0x0a && !isAfterReturn { line += 1 }
            isAfterReturn = byte == 0x0d
            guard byte == 0x20 || byte == 0x09 || byte == 0x0a || byte == 0x0d else { return Unicode.Scalar(byte) }
            offset += 1
        }
        return nil
    }

    private func take(_ character: Unicode.Scalar) throws -> Bool {
        guard try peek() == character else { return false }
        offset += 1
        return true
    }

    /// Skips byte order marks and Ctrl-Z, which Windows tools leave around and between concatenated files.
    func hasDocument() throws -> Bool {
        while true {
            if try take("\u{1a}") { continue }
            guard try take("\u{ef}") else { return try peek() != nil }
            guard try nextByte() == "\u{bb}", try nextByte() == "\u{bf}" else { throw malformed("expected a JSON object") }
        }
    }

    /// `field` must consume the value.
    func object(_ field: (String) throws -> Void) throws {
        guard try take("{") else { throw try expected("a JSON object") }
        if try take("}") { return }
        var names: [String] = []
        repeat {
            guard try peek() == "\"" else { throw try expected("a field name in double quotes") }
            let bytes = try string(limit: JSONText.maxNameBytes)
            let name = bytes.utf8String ?? ""
            guard !names.contains(name) else { throw malformed("duplicate field \(Quoting.quoted(bytes))") }
            guard names.count < JSONText.maxMembers else { throw malformed("an object has more than \(JSONText.maxMembers) fields") }
            names.append(name)
            guard try take(":") else { throw try expected("':'") }
            try field(name)
        } while try take(",")
        guard try take("}") else { throw try expected("',' or '}'") }
    }

    /// `element` must consume one value.
    func array(_ element: () throws -> Void) throws {
        guard try take("[") else { throw try expected("an array") }
        if try take("]") { return }
        repeat { try element() } while try take(",")
        guard try take("]") else { throw try expected("',' or ']'") }
    }

    /// An integer, `true`, `false` or `null`, as written; or a short string, because some tools quote 64-bit numbers.
    func literal() throws -> String {
        if try peek() == "\"" { return try string(limit: JSONText.maxNameBytes).utf8String ?? "" }
        var bytes: [UInt8] = []
        while bytes.count < Self.maxLiteralBytes, let byte = try current(), byte > 0x20, !",]}".utf8.contains(byte) {
            bytes.append(byte)
            offset += 1
        }
        let text = String(decoding: bytes, as: UTF8.self)
        guard Int128(text) != nil || ["true", "false", "null"].contains(text) else {
            throw malformed("expected an integer, true, false or null, found \(Quoting.quoted(Bytes(bytes)))")
        }
        return text
    }

    /// Always valid UTF-8.
    func string(limit: Int = maxStringBytes) throws -> Bytes {
        guard try take("\"") else { throw try expected("a string") }
        var text = ByteWriter()
        while let byte = try current(), byte != 0x22 {
            if byte == 0x5c {
                offset += 1
                for unit in try escape().utf8 { text.write(unit) }
            } else if byte < 0x20 {
                throw malformed(byte == 0x0a || byte == 0x0d ? "unterminated string" : "unescaped control character in a string")
            } else {
                copyPlainRun(to: &text)
            }
            guard text.count <= limit else { throw malformed("a string exceeds the limit of \(ProgressBar.size(UInt64(limit)))") }
        }
        guard try nextByte() != nil else { throw malformed("unterminated string") }
        let bytes = text.finish()
        guard bytes.isValidUTF8 else { throw malformed("invalid text encoding; save the file as UTF-8, and use base64 for binary data") }
        return bytes
    }

    private func copyPlainRun(to text: inout ByteWriter) {
        chunk.withUnsafeBytes { bytes in
            var end = offset
            while end < bytes.count, case let byte = bytes[end], byte >= 0x20, byte != 0x22, byte != 0x5c { end += 1 }
            text.write(UnsafeRawBufferPointer(rebasing: bytes[offset..<end]))
            offset = end
        }
    }

    private func escape() throws -> Unicode.Scalar {
        guard let kind = try nextByte() else { throw malformed("unterminated string") }
        switch kind {
        case "\"", "\\", "/": return kind
        case "b": return "\u{8}"
        case "f": return "\u{c}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            var units = [try codeUnit()]
            if UTF16.isLeadSurrogate(units[0]), try nextByte() == "\\", try nextByte() == "u" { units.append(try codeUnit()) }
            guard let scalar = Unicode.Scalar(units[0]) ?? String(validating: units, as: UTF16.self)?.unicodeScalars.first else {
                throw malformed("unpaired surrogate in a \\u escape")
            }
            return scalar
        default: throw malformed(#"invalid escape sequence; write a backslash as \\"#)
        }
    }

    private func codeUnit() throws -> UInt16 {
        try (0..<4).reduce(0) { unit, _ in
            guard let digit = try nextByte().flatMap({ Character($0).hexDigitValue }) else {
                throw malformed("\\u must be followed by four hexadecimal digits")
            }
            return unit << 4 | UInt16(digit)
        }
    }
}
