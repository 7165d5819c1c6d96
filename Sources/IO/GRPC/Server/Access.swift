public import EventLoop
public import TLS

/// How far a server trusts who calls it. Each may do what those before it may.
public enum Access: UInt8, Comparable, Sendable {
    /// Over TLS, and without a certificate.
    case stranger
    case client
    /// Another member: its certificate may serve, and is for this cluster.
    case member

    public static func < (a: Access, b: Access) -> Bool { a.rawValue < b.rawValue }

    /// Of who is at the other end of a connection. Where there is no TLS everybody is trusted: the network has to do it.
    public init(_ connection: TCPConnection) {
        guard let filter = connection.filter as? TLSFilter, !filter.isPlain else {
            self = .member
            return
        }
        self = filter.peer == nil ? .stranger : filter.isPeerMember ? .member : .client
    }
}

/// Who may call a method.
public struct MethodPolicy: Sendable {
    public var access: Access
    /// For `GRPCServer.gate`, which decides about the methods for clients.
    public var label: UInt8

    public init(_ access: Access, label: UInt8 = 0) { (self.access, self.label) = (access, label) }
}

/// The server's side of TLS.
public struct ServerSecurity: Sendable {
    public var credentials: CredentialStore
    /// Clients may do without: for the time in which a cluster changes over.
    public var takesPlain: Bool

    public init(_ credentials: CredentialStore, takesPlain: Bool) { (self.credentials, self.takesPlain) = (credentials, takesPlain) }

    public func filter(on loop: Loop) -> TLSFilter { .server(credentials.current, takesPlain: takesPlain, on: loop) }
}

extension Status {
    /// What somebody hears who may not call a method.
    static func refused(_ access: Access) -> Status {
        access == .stranger
            ? Status(.unauthenticated, "show a certificate that this cluster's authority has signed")
            : Status(
                .permissionDenied,
                "only members of the cluster may call this method: the certificate needs serverAuth, and must name this "
                    + "cluster if this member's certificate does")
    }
}
