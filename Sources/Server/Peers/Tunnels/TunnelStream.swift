import Base
import EventLoop
import GRPC
import Wire

/// Either end of a `Raft.Tunnel` call.
protocol TunnelStream: AnyObject {
    var onMessage: ((RawSpan) -> Void)? { get set }
    var onWritable: (() -> Void)? { get set }
    var isWritable: Bool { get }
    func send(_ message: Bytes)
    func holdInput()
    func resumeInput()
}

extension ServerCall: TunnelStream {}
extension ClientStream: TunnelStream {}

extension TunnelStream {
    /// Copies bytes between this stream and a socket, as fast as the other side takes them. The caller ends each with the other.
    func carry(_ socket: TCPConnection, _ codec: Wire.Codec) {
        socket.isReadFirst = true
        socket.onRead = { [self, unowned socket] bytes in
            send(codec.encode(Wire.TunnelMessage(data: Bytes(copying: bytes))))
            if !isWritable { socket.pauseReading() }
        }
        socket.onDrain = { [self] in resumeInput() }
        onWritable = { socket.resumeReading() }
        onMessage = { [unowned self] span in
            guard let message = try? codec.decodeTunnelMessage(span) else { return socket.close() }
            if !socket.write(message.data) { holdInput() }
        }
        socket.resumeReading()
    }
}
