@_exported import struct Base.HostPort

/// Where a member listens.
public typealias Endpoint = HostPort

extension Endpoint {
    /// Parses `HOST:PORT` or `[IPv6]:PORT`.
    public init(_ text: String) throws(Failure) { try self.init(parsing: text) }
}
