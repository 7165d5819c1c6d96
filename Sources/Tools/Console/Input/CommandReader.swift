/// Numbers the lines of a source, and joins the lines of a pasted JSON value into one command.
package struct CommandReader {
    /// The line on which the latest command starts.
    package private(set) var lineNumber = 0
    private let source: any LineSource
    private var linesRead = 0
    /// The first line of the latest input, which has several if a quoted value does.
    private var startOfLatest = 0
    /// Input that turned out not to continue a JSON value.
    private var lookahead: LineInput?

    package init(_ source: any LineSource) { self.source = source }

    package mutating func next() -> LineInput {
        let first = lookahead.take() ?? read(isContinuation: false)
        lineNumber = startOfLatest
        guard case .line(var text) = first else { return first }
        while let start = ShellWords.startOfOpenJSON(in: text) {
            // A line joins the command once it is known to continue the value.
            let json = JSONExtent(text[start...]) {
                if case .line(let more)? = lookahead { text += [10] + more }
                lookahead = read(isContinuation: true)
                guard case .line(let more)? = lookahead, text.count < maxInputBytes else { return nil }
                return more
            }
            if lookahead == .interrupted { return lookahead.take()! }
            guard json.state == .closed, case .line(let more)? = lookahead.take() else { break }
            text += [10] + more
        }
        return .line(text)
    }

    private mutating func read(isContinuation: Bool) -> LineInput {
        linesRead += 1
        startOfLatest = linesRead
        let input = source.next(isContinuation: isContinuation)
        if case .line(let text) = input { linesRead += text.dropLast().count { $0 == 10 } }
        return input
    }
}
