import FoundationEssentials

/// Refuses JSON that two programs may read in two ways, so that one of them checks what the other does not do (RFC 8259): a name
/// that occurs twice in one object, of which decoders take either (section 4); and another encoding than UTF-8 (section 8.1).
/// What is no JSON at all is left to the decoder. So that the decoder has an end soon, there are bounds to how much there may be of
/// what is small: a body of `""` takes it seconds.
struct JSONCheck {
    private var rest: Slice<UnsafeRawBufferPointer>
    /// The names of each object that is open; nil for an array.
    private var open: [Set<String>?] = []

    private var commas = 0

    /// The decoder's own limit.
    private static let maxDepth = 512
    /// No object of ours has as many.
    private static let maxNames = 64
    private static let maxNameBytes = 256
    /// `String` compares and hashes a run of combining marks in quadratic time: 64 KB of them took 0.3 s.
    private static let maxMarks = 1_000
    /// As many items as a value may have, and some.
    private static let maxCommas = 1_000_000

    static func run(_ body: Data) throws(BadRequest) {
        let complaint = body.withUnsafeBytes { bytes in
            var check = JSONCheck(rest: bytes[...])
            return check.complaint()
        }
        if let complaint { throw BadRequest(complaint) }
    }

    private init(rest: Slice<UnsafeRawBufferPointer>) { self.rest = rest }

    private mutating func complaint() -> String? {
        // Whether a string that comes next is a name.
        var expectsName = false
        var closed = 0
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "{"), UInt8(ascii: "["):
                guard open.count < Self.maxDepth else { return nil }
                expectsName = byte == UInt8(ascii: "{")
                open.append(expectsName ? [] : nil)
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                guard open.popLast() != nil else { return nil }
                // Nested values need no comma, nor do those that follow each other.
                closed += 1
                guard closed <= Self.maxCommas else { return "more than \(Self.maxCommas) items; send them in parts" }
                expectsName = false
            case UInt8(ascii: ","):
                commas += 1
                guard commas <= Self.maxCommas else { return "more than \(Self.maxCommas) items; send them in parts" }
                expectsName = open.last.flatMap { $0 } != nil
            case UInt8(ascii: "\""):
                guard let text = string() else { return nil }
                if Self.hasTooManyMarks(text) { return "a string has more than \(Self.maxMarks) combining marks in a row" }
                guard expectsName else { continue }
                expectsName = false
                guard text.count <= Self.maxNameBytes else { return "a field's name has more than \(Self.maxNameBytes) bytes" }
                let name = Self.decoded(text)
                guard open[open.count - 1].map({ $0.count < Self.maxNames }) ?? true else { return "an object of so many members" }
                if open[open.count - 1]?.insert(name).inserted == false { return "'\(name)' occurs twice in one object" }
            case 0: return "the body is not UTF-8"
            default: break
            }
        }
        return nil
    }

    /// What stands between the quotes, as it stands there; nil when they do not end.
    private mutating func string() -> Slice<UnsafeRawBufferPointer>? {
        let start = rest.startIndex
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\"") { return rest.base[start..<rest.startIndex - 1] }
            if byte == UInt8(ascii: "\\") { _ = rest.popFirst() }
        }
        return nil
    }

    private static func hasTooManyMarks(_ text: Slice<UnsafeRawBufferPointer>) -> Bool {
        guard text.count > 2 * maxMarks, text.contains(where: { $0 >= 0x80 || $0 == UInt8(ascii: "\\") }) else { return false }
        var run = 0
        for scalar in decoded(text).unicodeScalars {
            let isMark =
                !scalar.isASCII && (scalar.properties.isGraphemeExtend || scalar.properties.canonicalCombiningClass != .notReordered)
            run = isMark ? run + 1 : 0
            if run > maxMarks { return true }
        }
        return false
    }

    /// `"\u006bey"` is `"key"`.
    private static func decoded(_ text: Slice<UnsafeRawBufferPointer>) -> String {
        let plain = String(decoding: text, as: UTF8.self)
        guard text.contains(UInt8(ascii: "\\")) else { return plain }
        do {
            return try JSONDecoder().decode(String.self, from: Data("\"\(plain)\"".utf8))
        } catch {
            // Not JSON: the decoder will say so of the whole.
            return plain
        }
    }
}
