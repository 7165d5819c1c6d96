import Base
import GRPC

/// The transport's side of a call: a gRPC stream or an HTTP request. `ServerCall` documents each requirement.
///
/// An exchange drops its handlers when it ends, and ignores whatever it is sent afterwards.
public protocol Exchange: AnyObject {
    var isClosed: Bool { get }
    var peerAddress: String { get }
    func metadata(_ name: String) -> String?

    /// Runs when the exchange ends other than through its `Call`. Only `Call` sets it.
    var onCancel: (() -> Void)? { get set }
    var onMessage: ((RawSpan) -> Void)? { get set }
    var onHalfClose: (() -> Void)? { get set }
    func holdInput()
    func resumeInput()

    func send(_ message: Bytes)
    func beginMessage(length: Int)
    func send(part: Bytes)
    func reply(_ message: Bytes, trailers: Metadata)
    func reply(_ message: any MessageSource, holding bytes: Int)
    func finish(_ status: Status, trailers: Metadata)
    func fail(_ status: Status, trailers: Metadata)
    func interrupt()
    func expireLate(with status: Status)

    var isWritable: Bool { get }
    var unreadBytes: (unsent: Int, held: Int) { get }
    var onWritable: (() -> Void)? { get set }
    var hasRoom: Bool { get }
    func hasRoom(forBytes bytes: @autoclosure () -> Int) -> Bool
    func whenRoom(_ work: @escaping () -> Void)

    @discardableResult func countUnsent(_ bytes: Int) -> Bool
    func noteDecodedRequest(bytes: Int)
    func countRequest()
    func countAsIdle()
    func countAsLongLived()
}

extension Exchange {
    /// Over HTTP, a client notices that the body is cut short.
    public func interrupt() {}
}

extension ServerCall: Exchange {}
