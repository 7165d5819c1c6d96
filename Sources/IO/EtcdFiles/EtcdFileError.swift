import Files
import Glibc

/// Why one of etcd's files cannot be used. The message names the file.
public struct EtcdFileError: Error, Equatable, CustomStringConvertible {
    public enum Code: Sendable { case damaged, diskError }

    public let description: String
    public let code: Code

    public init(_ message: String, code: Code) { (description, self.code) = (message, code) }

    /// A system call has failed, and `errno` says why.
    public init(_ call: String, on path: String) {
        self.init("\(path): \(call) failed: \(String(cString: strerror(errno)))", code: .diskError)
    }

    init(_ error: FileError, on path: String) { self.init("\(path): \(error.call) failed: \(error)", code: .diskError) }
}
