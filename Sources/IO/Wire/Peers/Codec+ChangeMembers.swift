import Base
import CProto
import CProtobufC
import Consensus

extension Wire.Codec {
    public func encode(_ change: ListedChange, _ header: Header) -> Bytes {
        let request = make(swiftwater__v1__change_members_request__init, header)
        func set(_ kind: Swiftwater__V1__ChangeMembersRequest__Kind, _ id: MemberID, _ urls: [String] = []) {
            (request.pointee.kind, request.pointee.listed_id) = (kind, id.rawValue)
            (request.pointee.n_peer_urls, request.pointee.peer_urls) = build(urls: urls)
        }
        switch change {
        case .reserve(let reservation, let maxLearners):
            set(SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_RESERVE, reservation.id, reservation.peerURLs)
            request.pointee.learner = reservation.isLearner ? 1 : 0
            request.pointee.max_learners = UInt32(clamping: maxLearners)
        case .move(let id, let urls): set(SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_MOVE, id, urls)
        case .promote(let id): set(SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_PROMOTE, id)
        case .remove(let id, let isForced):
            set(SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_REMOVE, id)
            request.pointee.force = isForced ? 1 : 0
        }
        return pack(request)
    }

    public func decodeListedChange(_ span: RawSpan) throws(Wire.DecodeFailure) -> (header: Header, change: ListedChange) {
        try unpack(swiftwater__v1__change_members_request__unpack, "ChangeMembersRequest", span) { request throws(Wire.DecodeFailure) in
            let (id, urls) = (MemberID(request.listed_id), try Wire.urls(request.peer_urls, request.n_peer_urls))
            switch request.kind {
            case SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_RESERVE where id != 0 && Configuration.arePeerURLs(urls):
                let reservation = Configuration.Reservation(id: id, peerURLs: urls, isLearner: request.learner != 0)
                return (request.header, .reserve(reservation, maxLearners: Int(request.max_learners)))
            case SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_MOVE where Configuration.arePeerURLs(urls):
                return (request.header, .move(id, peerURLs: urls))
            case SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_PROMOTE: return (request.header, .promote(id))
            case SWIFTWATER__V1__CHANGE_MEMBERS_REQUEST__KIND__KIND_REMOVE:
                return (request.header, .remove(id, isForced: request.force != 0))
            default: throw .inconsistent("invalid membership change")
            }
        }
    }
}
