import Base
import CProto
import CProtobufC
import Consensus

extension Wire {
    public struct TunnelMessage: Sendable, Equatable {
        public var header = Header(cluster: 0, from: 0, to: 0, term: 0)
        public var acceptsTLS = false
        public var acceptsPlain = false
        public var data = Bytes()

        public init(data: Bytes) { self.data = data }

        public init(_ header: Header, acceptsTLS: Bool, acceptsPlain: Bool) {
            (self.header, self.acceptsTLS, self.acceptsPlain) = (header, acceptsTLS, acceptsPlain)
        }
    }
}

extension Wire.Codec {
    public func encode(_ message: Wire.TunnelMessage) -> Bytes {
        let packed = make(swiftwater__v1__tunnel_message__init, message.header)
        packed.pointee.accepts_tls = message.acceptsTLS ? 1 : 0
        packed.pointee.accepts_plain = message.acceptsPlain ? 1 : 0
        packed.pointee.data = ProtobufCBinaryData(borrowing: message.data)
        return withExtendedLifetime(message.data) { pack(packed) }
    }

    public func decodeTunnelMessage(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.TunnelMessage {
        try unpack(swiftwater__v1__tunnel_message__unpack, "TunnelMessage", span) { packed throws(Wire.DecodeFailure) in
            var message = Wire.TunnelMessage(packed.header, acceptsTLS: packed.accepts_tls != 0, acceptsPlain: packed.accepts_plain != 0)
            message.data = packed.data.owned
            return message
        }
    }
}
