import Base
import CProto
import CProtobufC

extension Wire.Codec {
    package func decodeEtcdMemberNames(_ span: RawSpan) throws(Wire.DecodeFailure) -> [String] {
        try unpack(etcdserverpb__member_list_response__unpack, "MemberListResponse", span) { response in
            (0..<response.n_members).map { String(decoding: response.members[$0]!.pointee.name.buffer, as: UTF8.self) }
        }
    }
}
