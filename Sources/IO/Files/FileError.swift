import Glibc

/// Why a file or a folder cannot be used. The description is the reason alone: the caller says what the file is for.
package struct FileError: Error, CustomStringConvertible {
    package var call = "read"
    /// Empty for a descriptor.
    package var path = ""
    package var code = errno
    /// Replaces the system's text for `code`.
    var reason: String?

    package var isMissing: Bool { code == ENOENT || code == ENOTDIR }
    package var isBadText: Bool { code == EILSEQ }
    package var description: String { reason ?? String(cString: strerror(code)) }
}
