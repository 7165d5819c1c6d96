import Base
import Glibc

/// Why something could not be done, what to do about it, and what the program ends with.
package struct ToolError: Error, Equatable, CustomStringConvertible {
    package var message: String
    package var hint: String?
    package var code: ToolExit

    package init(_ message: String, hint: String? = nil, code: ToolExit = .clusterError) {
        self.message = message
        self.hint = hint
        self.code = code
    }

    /// A system call has failed, and `errno` says why.
    package init(cannot operation: String, _ path: String) {
        self.init("cannot \(operation) \(path.abridged): \(String(cString: strerror(errno)))")
    }

    /// The same of a file with a store in it.
    package init(_ call: String, on path: String) {
        self.init("\(path.abridged): \(call) failed: \(String(cString: strerror(errno)))", code: .diskError)
    }

    package var description: String { hint.map { "\(message)\n\($0)" } ?? message }
    package var printed: Printed { Printed(errors: "swiftwater: \(self)\n", code: code) }
}
