public import Admission
import Base
public import GRPC
public import TLS

/// The other end of a connection.
public struct HTTPClient {
    public let flow: Flow
    /// HOST:PORT.
    public let address: String
    public let certificate: Certificate?
    /// It speaks TLS and shows no certificate, although it was asked for one.
    public let isStranger: Bool
    /// Also if the certificate names nobody.
    public let showsCertificate: Bool
    public let isSecure: Bool
    public let isHTTP2: Bool
    public let role: ListenerRole
}

/// Carries one `HTTPCall` at a time: an HTTP/1.1 connection or an HTTP/2 stream.
protocol HTTPTransport: AnyObject {
    var isWritable: Bool { get }
    var unreadBytes: (unsent: Int, held: Int) { get }
    var servesClients: Bool { get }
    /// The client has ended its side of the connection, and may still read.
    var hasInputEnded: Bool { get }
    /// The client waits for `100 Continue` before it sends the body (RFC 9110, section 10.1.1).
    var awaitsContinue: Bool { get }

    func sendContinue()
    /// `length` is nil when it is not known.
    func sendHead(_ status: Int, _ fields: HTTPFields, length: Int?, hasBody: Bool, first: Bytes)
    func send(_ piece: Bytes)
    func finish()
    func abort()
    func hold(inbound: Int, outbound: Int)
    func countAsLongLived()
    func countAsIdle()
    func vouch()
}
