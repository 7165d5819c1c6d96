import Base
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
}

/// The other end of an accepted connection, after its TLS handshake.
public struct RemoteParty: Sendable {
    public let access: Access
    /// Nil where it names nobody: on a peer listener, or if it names no user on a client listener.
    public let certificate: Certificate?
    /// Also if the certificate names nobody.
    public let showsCertificate: Bool
    public let isSecure: Bool
    let caller: Caller

    /// Where there is no TLS everybody is trusted: the network has to do it.
    public init(_ connection: TCPConnection, at role: ListenerRole) {
        let filter = (connection.filter as? TLSFilter).flatMap { $0.isPlain ? nil : $0 }
        let (shown, takesPeers) = (filter?.peer, role == .shared || role == .peer)
        let named = takesPeers || shown?.user.isEmpty == false ? shown : nil
        (certificate, isSecure) = (role == .peer ? nil : named, filter != nil)
        showsCertificate = shown != nil
        caller = filter?.credentials.policy.user == .nobody ? .anonymous : shown.map { Caller(name: $0.user) } ?? .anonymous
        if shown == nil, filter?.credentials.policy.clientCertificates == .optional {
            access = .stranger
        } else {
            access = role == .peer || role == .shared && filter?.isPeerMember != false ? .member : .client
        }
    }
}

/// Who may call a method.
public struct MethodPolicy: Sendable {
    public var access: Access
    /// For `GRPCServer.gate`, which decides about the methods for clients.
    public var label: UInt8
    /// A method for clients that peer listeners serve too.
    public var isAlsoForPeers = false

    public init(_ access: Access, label: UInt8 = 0) { (self.access, self.label) = (access, label) }
}

/// The server's side of TLS.
public struct ServerSecurity: Sendable {
    public var credentials: CredentialStore
    /// Clients may do without: for the time in which a cluster changes over.
    public var takesPlain: Bool
    /// Nil: a certificate may come from anywhere.
    public var sourceRule: SourceRule?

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
                    + "cluster if this member's certificate does", reason: .denied)
    }
}
