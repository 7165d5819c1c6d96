#if NIO
import GRPCNIOTransportHTTP2Posix

#if Logging
import Logging
#endif

extension Swiftwater {
    /// Timeouts, TLS and the user of a client.
    public struct Options: Sendable {
        /// The time for a call, all attempts together.
        public var timeout: Duration
        /// The time for one member to answer before the client asks the next. It doubles when all members have exceeded it.
        public var attemptTimeout: Duration
        /// Nil for plain text.
        public var tls: TLS?
        /// Nil when the client's certificate names the user, or authentication is off.
        public var user: User?
        #if Logging
        /// Gets a line when a member fails and when it answers again.
        public var logger = Logger(label: "swiftwater")
        #endif

        public init(timeout: Duration = .seconds(10), attemptTimeout: Duration = .seconds(2), tls: TLS? = nil, user: User? = nil) {
            self.timeout = timeout
            self.attemptTimeout = attemptTimeout
            self.tls = tls
            self.user = user
        }
    }

    /// The proof of a user's identity.
    public enum User: Sendable {
        /// The client signs in with its first call, and again when its token has ended.
        case named(String, password: String)
        /// A token from an earlier sign-in.
        case token(String)
    }

    /// The authority that the client trusts, and the certificate that it shows. Files are PEM, and are read again after a failure.
    public struct TLS: Sendable {
        let security: HTTP2ClientTransport.Posix.TransportSecurity

        /// TLS without a client certificate, for a user with a password or a token.
        public init(caFile: String) {
            security = .tls { $0.trustRoots = .certificates([.file(path: caFile, format: .pem)]) }
        }

        /// Mutual TLS, with the files that `swiftwater certs` makes.
        public init(caFile: String, certificateFile: String, keyFile: String) {
            security = .mTLS(certificateChain: [.file(path: certificateFile, format: .pem)], privateKey: .file(path: keyFile, format: .pem))
            {
                $0.trustRoots = .certificates([.file(path: caFile, format: .pem)])
            }
        }

        /// Any settings of grpc-swift, such as certificates in memory or a certificate reloader.
        public init(_ security: HTTP2ClientTransport.Posix.TransportSecurity) { self.security = security }
    }
}
#endif
