public import Base
import CProto
import CProtobufC

extension Wire.Codec {
    /// Asks an etcd for one key at a revision; 0: the current one.
    public func encodeEtcdGet(_ key: Bytes, at revision: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__range_request__init)
        message.pointee.key = copy(key)
        message.pointee.revision = Int64(revision)
        return pack(message)
    }
}
