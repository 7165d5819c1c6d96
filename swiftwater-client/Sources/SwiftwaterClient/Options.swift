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

        func validated() throws -> Options {
            guard timeout > .zero, attemptTimeout > .zero else { throw SwiftwaterError(.invalidArgument, "timeouts must be positive") }
            try user?.validate()
            var options = self
            options.timeout = timeout.clamped
            options.attemptTimeout = attemptTimeout.clamped
            return options
        }
    }

    /// The proof of a user's identity. Its descriptions leave out the password and the token.
    public enum User: Sendable, CustomStringConvertible, CustomReflectable {
        /// The client signs in with its first call, and again when its token has ended.
        case named(String, password: String)
        /// A token from an earlier sign-in.
        case token(String)

        public var description: String {
            guard case .named(let name, _) = self else { return "a token" }
            return "user \(name)"
        }

        public var customMirror: Mirror { Mirror(self, children: []) }

        func validate() throws {
            if case .token(let token) = self, !token.utf8.allSatisfy({ UInt8(ascii: "!")...UInt8(ascii: "~") ~= $0 }) {
                let problem = "the token contains a line break, a space or another character that tokens never have"
                throw SwiftwaterError(.invalidArgument, "\(problem); trim the text that you read it from")
            }
        }
    }

    /// The authority that the client trusts, and the certificate that it shows.
    ///
    /// Files are PEM, and are read again for each connection. While they are unusable, the client keeps the last usable set.
    public struct TLS: Sendable, CustomStringConvertible, CustomReflectable {
        enum Source {
            /// Without `caFile`, the system's authorities are trusted.
            case files(caFile: String?, identity: (certificateFile: String, keyFile: String)?)
            case custom(HTTP2ClientTransport.Posix.TransportSecurity)
        }

        let source: Source

        /// Leaves out the settings, which may hold a private key.
        public var description: String { "TLS" }

        public var customMirror: Mirror { Mirror(self, children: []) }

        init(source: Source) { self.source = source }

        /// TLS without a client certificate, for a user with a password or a token.
        public init(caFile: String) { source = .files(caFile: caFile, identity: nil) }

        /// Mutual TLS, with the files that `swiftwater certs` makes.
        public init(caFile: String, certificateFile: String, keyFile: String) {
            source = .files(caFile: caFile, identity: (certificateFile, keyFile))
        }

        /// Any settings of grpc-swift, such as certificates in memory or a certificate reloader.
        public init(_ security: HTTP2ClientTransport.Posix.TransportSecurity) { source = .custom(security) }
    }
}
#endif
