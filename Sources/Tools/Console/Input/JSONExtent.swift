/// Finds the end of a pasted JSON object or array. It checks tokens and nesting, not the full grammar: the text is stored as typed.
struct JSONExtent {
    enum State { case open, closed, notJSON }

    private(set) var state = State.open
    /// Bytes accepted so far.
    private(set) var length = 0
    private var closers: [UInt8] = []
    private var literal: [UInt8] = []
    private var isInString = false
    private var isEscaped = false

    static func opens(_ byte: UInt8?) -> Bool { byte == UInt8(ascii: "{") || byte == UInt8(ascii: "[") }

    /// Reads `text` and a line ending after it.
    mutating func read(_ text: ArraySlice<UInt8>) {
        for byte in [text, [10]].joined() {
            guard state == .open else { return }
            if accepts(byte) { length += 1 } else { state = .notJSON }
        }
    }

    private mutating func accepts(_ byte: UInt8) -> Bool {
        if isInString {
            isInString = isEscaped || byte != UInt8(ascii: "\"")
            isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
            return byte != 10
        }
        guard "{}[]\",: \t\r\n".utf8.contains(byte) else {
            literal.append(byte)
            return true
        }
        let word = String(decoding: literal, as: UTF8.self)
        guard ["", "true", "false", "null"].contains(word) || Double(word) != nil else { return false }
        literal = []
        switch byte {
        case UInt8(ascii: "\""): isInString = true
        case UInt8(ascii: "{"): closers.append(UInt8(ascii: "}"))
        case UInt8(ascii: "["): closers.append(UInt8(ascii: "]"))
        case UInt8(ascii: "}"), UInt8(ascii: "]"):
            guard closers.popLast() == byte else { return false }
            if closers.isEmpty { state = .closed }
        default: break
        }
        return true
    }
}
