import Base

/// What a command leaves behind: what goes to standard output, what to standard error, and the exit code.
package struct Printed: Equatable, Sendable {
    package var output: [UInt8]
    package var errors: String
    package var code: ToolExit

    package init(output: [UInt8] = [], errors: String = "", code: ToolExit = .done) {
        (self.output, self.errors, self.code) = (output, errors, code)
    }
}

extension Printed {
    /// A line of text.
    package init(line: String, code: ToolExit = .done) {
        self.init(output: Array((line + "\n").utf8), code: code)
    }

    /// Lines of text.
    package init(lines: [String], code: ToolExit = .done) {
        self.init(output: lines.flatMap { Array($0.utf8) + [10] }, code: code)
    }

    /// Names the input line in an error, whether that is text or a JSON object.
    package func onLine(_ number: Int) -> Printed {
        guard code != .done, !errors.isEmpty else { return self }
        let isJSON = errors.hasPrefix(#"{""#) && errors.hasSuffix("}\n")
        return Printed(
            output: output, errors: isJSON ? "\(errors.dropLast(2)),\"line\":\(number)}\n" : "line \(number): \(errors)", code: code)
    }

    /// For `--output json`: an error that is plain text becomes `{"error": …}`.
    package var withErrorAsJSON: Printed {
        guard code != .done, !errors.isEmpty, !errors.hasPrefix(#"{""#) else { return self }
        let message = errors.trimmingPrefix("swiftwater: ").split(separator: "\n").joined(separator: "\n")
        return Printed(output: output, errors: JSONText.of([("error", message)]).text + "\n", code: code)
    }
}

/// Where a command's answer is shown.
package enum Style: Sendable {
    /// A shell: values as they are, to be piped on.
    case plain
    /// The prompt: values in quotes, a missing one as `(nil)`.
    case prompt
    case json
}
