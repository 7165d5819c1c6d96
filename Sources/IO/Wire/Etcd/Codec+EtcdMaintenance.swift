public import Base
import CProto
import CProtobufC

extension Wire.Etcd {
    public struct Status: Equatable, Sendable {
        /// Of the store and its history.
        public var bytes: Int
        public var quotaBytes: Int
        public var leader: MemberID
        public var commitIndex: Index
        public var appliedIndex: Index
        public var isLearner: Bool
        /// What keeps it from working, for people.
        public var errors: [String]

        public init(
            bytes: Int, quotaBytes: Int, leader: MemberID, commitIndex: Index, appliedIndex: Index, isLearner: Bool, errors: [String]
        ) {
            self.bytes = bytes
            self.quotaBytes = quotaBytes
            self.leader = leader
            self.commitIndex = commitIndex
            self.appliedIndex = appliedIndex
            self.isLearner = isLearner
            self.errors = errors
        }
    }

    public enum AlarmAction: Sendable { case get, activate, deactivate }

    public enum AlarmType: UInt32, Sendable { case unspecified, noSpace, corrupt }

    public struct AlarmRequest: Sendable {
        public var action: AlarmAction
        public var member: MemberID
        /// Nil for a type that this version does not know.
        public var type: AlarmType?
    }

    public enum DowngradeAction: Sendable { case validate, enable, cancel }
}

// etcd's Maintenance and Auth services.
extension Wire.Codec {
    public func encode(_ status: Wire.Etcd.Status, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__status_response__init)
        message.pointee.header = build(header)
        message.pointee.version = arena.copy(Wire.Etcd.version)
        message.pointee.storageversion = arena.copy(Wire.Etcd.clusterVersion)
        message.pointee.downgradeinfo = arena.make(etcdserverpb__downgrade_info__init)
        (message.pointee.dbsize, message.pointee.dbsizeinuse) = (Int64(status.bytes), Int64(status.bytes))
        message.pointee.dbsizequota = Int64(status.quotaBytes)
        message.pointee.leader = status.leader.rawValue
        message.pointee.raftterm = header.term.rawValue
        (message.pointee.raftindex, message.pointee.raftappliedindex) = (status.commitIndex.rawValue, status.appliedIndex.rawValue)
        message.pointee.islearner = status.isLearner ? 1 : 0
        (message.pointee.n_errors, message.pointee.errors) = build(status.errors.map { arena.copy($0) })
        return pack(message)
    }

    public func decodeEtcdAlarm(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.AlarmRequest {
        try unpack(etcdserverpb__alarm_request__unpack, "AlarmRequest", span) { request throws(Wire.DecodeFailure) in
            let action: Wire.Etcd.AlarmAction
            switch request.action {
            case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET: action = .get
            case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE: action = .activate
            case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE: action = .deactivate
            default: throw .unknownValue("AlarmAction", Int(request.action.rawValue))
            }
            return Wire.Etcd.AlarmRequest(action: action, member: MemberID(request.memberid), type: .init(rawValue: request.alarm.rawValue))
        }
    }

    /// `full`: the members with a NOSPACE alarm.
    public func encodeEtcdAlarms(full: [MemberID], _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__alarm_response__init)
        message.pointee.header = build(header)
        (message.pointee.n_alarms, message.pointee.alarms) = build(
            full.map { id in
                let alarm = arena.make(etcdserverpb__alarm_member__init)
                (alarm.pointee.memberid, alarm.pointee.alarm) = (id.rawValue, ETCDSERVERPB__ALARM_TYPE__NOSPACE)
                return alarm
            })
        return pack(message)
    }

    /// As of which revision; 0: as of now.
    public func decodeEtcdHashKV(_ span: RawSpan) throws(Wire.DecodeFailure) -> Int64 {
        try unpack(etcdserverpb__hash_kvrequest__unpack, "HashKVRequest", span) { $0.revision }
    }

    public func encodeEtcdHashKV(_ hash: UInt32, at revision: UInt64, compacted: UInt64, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__hash_kvresponse__init)
        message.pointee.header = build(header)
        message.pointee.hash = hash
        message.pointee.hash_revision = Int64(revision)
        // etcd reports -1 until the first compaction.
        message.pointee.compact_revision = compacted > 1 ? Int64(compacted) : -1
        return pack(message)
    }

    public func encodeEtcdHash(_ hash: UInt32, _ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(etcdserverpb__hash_response__init)
        message.pointee.header = build(header)
        message.pointee.hash = hash
        return pack(message)
    }

    public func decodeEtcdMoveLeader(_ span: RawSpan) throws(Wire.DecodeFailure) -> MemberID {
        try unpack(etcdserverpb__move_leader_request__unpack, "MoveLeaderRequest", span) { MemberID($0.targetid) }
    }

    public func decodeEtcdDowngrade(_ span: RawSpan) throws(Wire.DecodeFailure) -> (action: Wire.Etcd.DowngradeAction, version: String) {
        try unpack(etcdserverpb__downgrade_request__unpack, "DowngradeRequest", span) { request throws(Wire.DecodeFailure) in
            let version = try request.version.text("version")
            switch request.action {
            case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE: return (.validate, version)
            case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE: return (.enable, version)
            case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL: return (.cancel, version)
            default: throw .unknownValue("DowngradeAction", Int(request.action.rawValue))
            }
        }
    }

    /// A piece of a snapshot. `left`: about how many bytes follow.
    public func encodeEtcdSnapshot(_ piece: Bytes, left: Int) -> Bytes {
        withExtendedLifetime(piece) {
            let message = arena.make(etcdserverpb__snapshot_response__init)
            message.pointee.remaining_bytes = UInt64(left)
            message.pointee.version = arena.copy(Wire.Etcd.clusterVersion)
            message.pointee.blob = ProtobufCBinaryData(borrowing: piece)
            return pack(message)
        }
    }
}
