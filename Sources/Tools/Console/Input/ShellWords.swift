import Base

/// Cuts a line into words and statements as a shell does, without any of a shell's expansions.
///
/// - Blanks separate words; `;` and the end of a line separate statements; `#` at the start of a word begins a
///   comment that ends with the line.
/// - `'…'` keeps everything; `"…"` keeps everything but the backslash before `"`, `\`, `$`, a backquote or the end
///   of a line; a backslash outside of quotes keeps the character after it.
/// - `$'…'` knows `\n`, `\t`, `\xNN`, `\uNNNN` and the rest of what bash knows: how any byte can be typed.
/// - Unlike a shell, it keeps an unquoted JSON object or array as one word, exactly as typed. It refuses malformed JSON that would lose
///   its quotes, and a Windows path that would lose its backslashes. It also refuses words that are not UTF-8, an unquoted no-break
///   space, and a comment after a command unless a blank follows its `#`.
package struct ShellWords {
    /// What stands after a half-typed line: for completion.
    package struct Unfinished: Equatable {
        /// The words before it in the same statement.
        package var before: [Bytes]
        /// The word the cursor is in, as typed so far and without its quotes; empty after a blank.
        package var word: Bytes
        /// How many bytes of the line that word takes, quotes included.
        package var length: Int
    }

    package enum Failure: Error, Equatable {
        /// A quote that is never closed; columns count from 1.
        case openQuote(Character, column: Int)
        /// A backslash with nothing after it.
        case lonelyBackslash(column: Int)
        /// `\x` or `\u` in `$'…'` without hexadecimal digits.
        case badEscape(column: Int)
        /// An unquoted backslash before a letter or digit.
        case strayBackslash(column: Int)
        /// The text ends inside a JSON value.
        case openJSON(column: Int)
        case malformedJSON(column: Int)
        /// As in `set note see #5`.
        case ambiguousComment(column: Int)
        case invisibleSpace(column: Int)
        /// As a blank, it would join the lines of a file into one command.
        case carriageReturn(column: Int)
        case invalidUTF8(column: Int)
    }

    /// No-break and zero-width spaces, which come with text copied from web pages and documents.
    private static let invisibleSpaces = ["\u{a0}", "\u{2007}", "\u{200b}", "\u{202f}", "\u{feff}"].map { Array($0.utf8) }

    private let line: [UInt8]
    private var offset = 0
    private var statements: [[Bytes]] = []
    private var words: [Bytes] = []
    private var word: [UInt8] = []
    private var wordStart: Int?
    /// Unquoted brackets that are open in this word.
    private var openBrackets = 0
    private var statementStarts: [Int] = []
    /// The first word that may not be what the user meant.
    private var doubt: Failure?

    private init(_ line: [UInt8]) { self.line = line }

    /// The statements of a text, each a list of one or more words; empty ones are passed over.
    package static func statements(in text: some Collection<UInt8>) throws(Failure) -> [[Bytes]] {
        var lexer = ShellWords(Array(text))
        try lexer.finish()
        return lexer.statements
    }

    package static func statements(in text: String) throws(Failure) -> [[Bytes]] {
        try statements(in: Array(text.utf8))
    }

    /// The statements of a file, and the line on which each starts.
    package static func numberedStatements(in text: [UInt8]) throws(UsageError) -> (statements: [[Bytes]], lines: [Int]) {
        var lexer = ShellWords(text)
        do { try lexer.finish() } catch {
            let lines = text.prefix(error.column).split(separator: 10, omittingEmptySubsequences: false)
            throw UsageError("line \(lines.count): \(error.message(column: lines.last?.count ?? 1))")
        }
        var (number, counted) = (1, 0)
        let lines = lexer.statementStarts.map { start in
            number += text[counted..<start].count { $0 == 10 }
            counted = start
            return number
        }
        return (lexer.statements, lines)
    }

    /// The offset of a JSON value that the next line may continue.
    static func startOfOpenJSON(in text: [UInt8]) -> Int? {
        guard text.contains(where: { JSONExtent.opens($0) }) else { return nil }
        var lexer = ShellWords(text)
        do { try lexer.run() } catch { if case .openJSON(let column) = error { return column - 1 } }
        return nil
    }

    /// The offset of a single quote that the text does not close.
    static func startOfOpenQuote(in text: [UInt8]) -> Int? {
        guard text.contains(UInt8(ascii: "'")) else { return nil }
        var lexer = ShellWords(text)
        do { try lexer.run() } catch { if case .openQuote("'", let column) = error { return column - 1 } }
        return nil
    }

    /// Whether the text ends inside a value in double quotes.
    package static func endsInDoubleQuotes(_ text: [UInt8]) -> Bool {
        var lexer = ShellWords(text)
        do { try lexer.run() } catch { if case .openQuote("\"", _) = error { return true } }
        return false
    }

    /// Where a half-typed line ends. A quote may still be open.
    package static func unfinished(_ text: some Collection<UInt8>) -> Unfinished {
        var lexer = ShellWords(Array(text))
        // When the cursor stands inside of a quote or after a backslash, what was gathered is the word so far.
        try? lexer.run()
        let length = lexer.wordStart.map { lexer.line.count - $0 } ?? 0
        return Unfinished(before: lexer.words, word: Bytes(lexer.word), length: length)
    }

    /// Reads the whole text. A doubtful word does not stop `run`, so that the end of a value of several lines is still found.
    private mutating func finish() throws(Failure) {
        try run()
        endStatement()
        if let doubt { throw doubt }
    }

    private mutating func run() throws(Failure) {
        while offset < line.count {
            let byte = line[offset]
            switch byte {
            case UInt8(ascii: " "), UInt8(ascii: "\t"), UInt8(ascii: "\r"):
                if byte == 13, !endsWord(at: offset + 1) { doubt = doubt ?? .carriageReturn(column: offset + 1) }
                endWord()
                offset += 1
            case UInt8(ascii: ";"), UInt8(ascii: "\n"):
                endStatement()
                offset += 1
            case UInt8(ascii: "#") where wordStart == nil:
                let next = line[offset...].first { $0 != byte } ?? 10
                if !words.isEmpty, !" \t\r\n".utf8.contains(next) { doubt = doubt ?? .ambiguousComment(column: offset + 1) }
                while offset < line.count, line[offset] != UInt8(ascii: "\n"), line[offset] != UInt8(ascii: "\r") { offset += 1 }
            default:
                if wordStart == nil {
                    wordStart = offset
                    if words.isEmpty { statementStarts.append(offset) }
                    if JSONExtent.opens(byte), try readJSON() { continue }
                }
                try readPiece(byte)
            }
        }
    }

    private func endsWord(at place: Int) -> Bool { place >= line.count || " \t\r\n;".utf8.contains(line[place]) }

    /// False for an ordinary word that starts with a bracket, such as `{user}:1` or `[::1]:7401`.
    private mutating func readJSON() throws(Failure) -> Bool {
        let json = JSONExtent(line[offset...])
        if json.state == .open { throw .openJSON(column: offset + 1) }
        let text = line[offset..<offset + json.length]
        let isMeantAsJSON = line[offset...].prefix(json.length + 1).contains(UInt8(ascii: "\"")) || text.contains(10)
        guard json.state == .closed, endsWord(at: text.endIndex), isMeantAsJSON || text.contains(UInt8(ascii: ",")) else {
            if isMeantAsJSON { throw .malformedJSON(column: offset + 1) }
            return false
        }
        word += text
        offset = text.endIndex
        return true
    }

    /// One quoted run, one escaped character or one plain byte.
    private mutating func readPiece(_ byte: UInt8) throws(Failure) {
        switch byte {
        case UInt8(ascii: "'") where openBrackets > 0, UInt8(ascii: "\"") where openBrackets > 0:
            throw .malformedJSON(column: (wordStart ?? offset) + 1)
        case UInt8(ascii: "'"):
            try readQuoted("'")
        case UInt8(ascii: "\""):
            let startsWord = offset == wordStart
            try readQuoted("\"") { $0.readDoubleQuotedEscape() }
            // As in "{"a":1}", where the second quote was not meant to close the first. Programs that quote for a shell join the pieces
            // of a word with a single quote or a backslash.
            if startsWord, JSONExtent.opens(word.first), !endsWord(at: offset), !"'\\".utf8.contains(line[offset]) {
                throw .malformedJSON(column: (wordStart ?? offset) + 1)
            }
        case UInt8(ascii: "$") where offset + 1 < line.count && line[offset + 1] == UInt8(ascii: "'"):
            try readQuoted("'", opening: 2) { (words) throws(Failure) in try words.readEscape() }
        case UInt8(ascii: "\\"):
            guard offset + 1 < line.count else { throw .lonelyBackslash(column: offset + 1) }
            let next = Character(Unicode.Scalar(line[offset + 1]))
            if !next.isASCII || next.isLetter || next.isNumber { throw .strayBackslash(column: offset + 1) }
            if line[offset + 1] != UInt8(ascii: "\n") { word.append(line[offset + 1]) }
            offset += 2
        default:
            if byte > 127, Self.invisibleSpaces.contains(where: line[offset...].starts) {
                doubt = doubt ?? .invisibleSpace(column: offset + 1)
            }
            if JSONExtent.opens(byte) { openBrackets += 1 } else if openBrackets > 0, "}]".utf8.contains(byte) { openBrackets -= 1 }
            word.append(byte)
            offset += 1
        }
    }

    /// A run between quotes; what stands behind a backslash, `escape` reads.
    private mutating func readQuoted(
        _ quote: Character, opening length: Int = 1, escape: ((inout ShellWords) throws(Failure) -> Void)? = nil
    ) throws(Failure) {
        let opening = offset
        offset += length
        while offset < line.count, line[offset] != quote.asciiValue {
            if let escape, line[offset] == UInt8(ascii: "\\"), offset + 1 < line.count {
                try escape(&self)
            } else {
                word.append(line[offset])
                offset += 1
            }
        }
        guard offset < line.count else { throw .openQuote(quote, column: opening + 1) }
        offset += 1
    }

    private mutating func readDoubleQuotedEscape() {
        let next = line[offset + 1]
        if !"\"\\$`\n".utf8.contains(next) { word.append(line[offset]) }
        if next != UInt8(ascii: "\n") { word.append(next) }
        offset += 2
    }

    private mutating func endWord() {
        guard let start = wordStart else { return }
        if !Bytes(line[start..<offset]).isValidUTF8 { doubt = doubt ?? .invalidUTF8(column: start + 1) }
        words.append(Bytes(word))
        word.removeAll()
        wordStart = nil
        openBrackets = 0
    }

    private mutating func endStatement() {
        endWord()
        if !words.isEmpty { statements.append(words) }
        words.removeAll()
    }
}

extension ShellWords {
    /// Within `$'…'` (ANSI-C quoting, bash manual 3.1.2.4).
    private mutating func readEscape() throws(Failure) {
        let column = offset + 1
        let letter = line[offset + 1]
        offset += 2
        switch letter {
        case UInt8(ascii: "n"): word.append(10)
        case UInt8(ascii: "t"): word.append(9)
        case UInt8(ascii: "r"): word.append(13)
        case UInt8(ascii: "a"): word.append(7)
        case UInt8(ascii: "b"): word.append(8)
        case UInt8(ascii: "f"): word.append(12)
        case UInt8(ascii: "v"): word.append(11)
        case UInt8(ascii: "e"): word.append(27)
        case UInt8(ascii: "0")...UInt8(ascii: "7"):
            offset -= 1
            word.append(UInt8(truncatingIfNeeded: readNumber(atMost: 3, radix: 8) ?? 0))
        case UInt8(ascii: "\\"), UInt8(ascii: "'"), UInt8(ascii: "\""), UInt8(ascii: "?"): word.append(letter)
        case UInt8(ascii: "x"):
            guard let number = readNumber(atMost: 2) else { throw .badEscape(column: column) }
            word.append(UInt8(number))
        case UInt8(ascii: "u"), UInt8(ascii: "U"):
            let digits = letter == UInt8(ascii: "u") ? 4 : 8
            guard let number = readNumber(atMost: digits), let scalar = Unicode.Scalar(number) else {
                throw .badEscape(column: column)
            }
            word.append(contentsOf: String(scalar).utf8)
        default: word.append(contentsOf: [UInt8(ascii: "\\"), letter])
        }
    }

    private mutating func readNumber(atMost limit: Int, radix: UInt32 = 16) -> UInt32? {
        var number: UInt32 = 0
        var count = 0
        while count < limit, offset < line.count, let digit = Character(Unicode.Scalar(line[offset])).hexDigitValue, digit < radix {
            number = number * radix + UInt32(digit)
            count += 1
            offset += 1
        }
        return count > 0 ? number : nil
    }
}

extension ShellWords.Failure: CustomStringConvertible {
    package var description: String { message(column: column) }

    fileprivate var column: Int {
        switch self {
        case .openQuote(_, let column), .lonelyBackslash(let column), .badEscape(let column), .strayBackslash(let column),
            .openJSON(let column), .malformedJSON(let column), .ambiguousComment(let column), .invisibleSpace(let column),
            .invalidUTF8(let column), .carriageReturn(let column):
            column
        }
    }

    fileprivate func message(column: Int) -> String {
        switch self {
        case .openQuote(let quote, _): "the \(quote) at column \(column) is never closed"
        case .lonelyBackslash: "trailing backslash at column \(column)"
        case .badEscape: "invalid hexadecimal escape at column \(column)"
        case .strayBackslash: "the backslash at column \(column) would be dropped; use '…' to keep it, or $'…' for escapes"
        case .openJSON: "unterminated JSON at column \(column); to use it as typed, put it in single quotes"
        case .malformedJSON:
            "the argument at column \(column) is not JSON and would lose its quotes; enclose it in the other kind of quotes"
        case .ambiguousComment: "the # at column \(column) would start a comment; quote the value, or put a space after the #"
        case .carriageReturn: "carriage return at column \(column); end lines with LF or CRLF, or quote the argument"
        case .invisibleSpace: "no-break or zero-width space at column \(column); type an ordinary space, or quote the argument"
        case .invalidUTF8:
            "the argument at column \(column) is not valid UTF-8; convert the text with iconv, or write bytes as $'\\xe9'"
        }
    }
}
