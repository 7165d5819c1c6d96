import COpenSSL

/// Why certificates cannot be used, for people.
public struct TLSFailure: Error, Hashable, Sendable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }

    /// What OpenSSL complains of.
    static func ofOpenSSL(_ what: String) -> TLSFailure { TLSFailure("\(what): \(lastComplaint)") }

    /// OpenSSL's latest words on this thread; it forgets them with this.
    static var lastComplaint: String {
        defer { ERR_clear_error() }
        let code = ERR_peek_last_error()
        return ERR_reason_error_string(code).map { String(cString: $0) } ?? "unknown OpenSSL error"
    }
}
