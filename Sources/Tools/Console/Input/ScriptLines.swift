/// Lines from a file or a pipe: no prompt, no editing. A line continues while a value in single quotes does, as in a shell.
package final class ScriptLines: LineSource {
    private struct Line {
        var text: [UInt8]
        var endsInCRLF: Bool?
    }

    private let reader = TextReader.standardInput
    /// Lines that turned out not to continue a value, the next one last.
    private var unread: [Line] = []
    /// Judged by line endings outside quotes. In any other file, a quoted CR is data.
    private var isFromWindows = false

    package init() {}

    package func next(isContinuation: Bool) -> LineInput {
        do { return try nextLine().map(LineInput.line) ?? .end } catch { return .unreadable(error) }
    }

    /// All remaining lines, each ending in LF.
    package func remainingText() throws(UsageError) -> [UInt8] {
        var text: [UInt8] = []
        while let line = try nextLine() {
            text += line + [10]
            guard text.count <= maxInputBytes else { throw UsageError("standard input exceeds the limit of \(maxInputBytes >> 20) MiB") }
        }
        return text
    }

    private func nextLine() throws(UsageError) -> [UInt8]? {
        guard var first = try read() else { return nil }
        // Concatenated files have a byte order mark each.
        if first.text.starts(with: [0xef, 0xbb, 0xbf]) { first.text.removeFirst(3) }
        var lines = try [first] + continuation(of: first.text)
        let last = lines.removeLast()
        isFromWindows = last.endsInCRLF ?? isFromWindows
        return lines.flatMap { $0.text + ($0.endsInCRLF == true && !isFromWindows ? [13, 10] : [10]) } + last.text
    }

    /// The lines up to the closing quote. None if the quote is a mistake, which then fails only its own line.
    private func continuation(of start: [UInt8]) throws(UsageError) -> [Line] {
        var (text, lines, bytes) = (start, [Line](), 0)
        while let quote = ShellWords.startOfOpenQuote(in: text) {
            // An apostrophe, as in `set a it's`, must not swallow the commands up to the next one.
            let opensValue = text[quote] == UInt8(ascii: "'") && (quote == 0 || " \t'\"".utf8.contains(text[quote - 1]))
            guard opensValue, let line = try read() else {
                unread += lines.reversed()
                return []
            }
            bytes += line.text.count + 1
            guard bytes <= maxInputBytes else {
                throw UsageError("line \(reader.lineNumber): a quoted value exceeds the limit of \(maxInputBytes >> 20) MiB")
            }
            lines.append(line)
            text = [UInt8(ascii: "'")] + line.text
        }
        return lines
    }

    private func read() throws(UsageError) -> Line? {
        if let line = unread.popLast() { return line }
        return try reader.nextLine().map { Line(text: $0, endsInCRLF: reader.endedInCRLF) }
    }
}
