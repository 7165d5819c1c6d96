import Base

/// What is wrong with a command line, and how it would be right. Exit code 64.
package struct UsageError: Error, Equatable, Sendable, CustomStringConvertible {
    package var message: String
    package var hint: String?

    package init(_ message: String, hint: String? = nil) {
        self.message = message.abridged
        self.hint = hint?.withAbridgedLines
    }

    package var description: String { hint.map { "\(message)\n\($0)" } ?? message }
}
