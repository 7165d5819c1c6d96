public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// How whoever has won an election, or waits for it, is known.
    public struct Candidacy: Equatable, Sendable {
        public var election: Bytes
        public var key: Bytes
        /// The revision that created the key.
        public var revision: UInt64
        /// 0: none.
        public var lease: UInt64

        public init(election: Bytes, key: Bytes, revision: UInt64, lease: UInt64) {
            self.election = election
            self.key = key
            self.revision = revision
            self.lease = lease
        }
    }
}

// etcd's Lock and Election services.
extension Wire.Codec {
    public func decodeEtcdLock(_ span: RawSpan) throws(Wire.DecodeFailure) -> (name: Bytes, lease: UInt64) {
        try unpack(v3lockpb__lock_request__unpack, "LockRequest", span) { request throws(Wire.DecodeFailure) in
            (try request.name.bound("name"), UInt64(bitPattern: request.lease))
        }
    }

    public func encodeEtcdLock(_ key: Bytes, _ header: Wire.Etcd.Header) -> Bytes {
        withExtendedLifetime(key) {
            let message = arena.make(v3lockpb__lock_response__init)
            message.pointee.header = build(header)
            message.pointee.key = ProtobufCBinaryData(borrowing: key)
            return pack(message)
        }
    }

    public func decodeEtcdUnlock(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bytes {
        try unpack(v3lockpb__unlock_request__unpack, "UnlockRequest", span) { request throws(Wire.DecodeFailure) in
            try request.key.bound("key")
        }
    }

    /// The answer of a call that has nothing else to say: Unlock, Proclaim, Resign.
    public func encodeEtcd(_ header: Wire.Etcd.Header) -> Bytes {
        let message = arena.make(v3lockpb__unlock_response__init)
        message.pointee.header = build(header)
        return pack(message)
    }

    public func decodeEtcdCampaign(_ span: RawSpan) throws(Wire.DecodeFailure) -> (name: Bytes, lease: UInt64, value: Bytes) {
        try unpack(v3electionpb__campaign_request__unpack, "CampaignRequest", span) { request throws(Wire.DecodeFailure) in
            (try request.name.bound("name"), UInt64(bitPattern: request.lease), request.value.owned)
        }
    }

    public func encodeEtcdCampaign(_ candidacy: Wire.Etcd.Candidacy, _ header: Wire.Etcd.Header) -> Bytes {
        withExtendedLifetime(candidacy) {
            let leader = arena.make(v3electionpb__leader_key__init)
            leader.pointee.name = ProtobufCBinaryData(borrowing: candidacy.election)
            leader.pointee.key = ProtobufCBinaryData(borrowing: candidacy.key)
            (leader.pointee.rev, leader.pointee.lease) = (Int64(candidacy.revision), Int64(bitPattern: candidacy.lease))
            let message = arena.make(v3electionpb__campaign_response__init)
            message.pointee.header = build(header)
            message.pointee.leader = leader
            return pack(message)
        }
    }

    /// Of Leader and Observe.
    public func decodeEtcdLeader(_ span: RawSpan) throws(Wire.DecodeFailure) -> Bytes {
        try unpack(v3electionpb__leader_request__unpack, "LeaderRequest", span) { request throws(Wire.DecodeFailure) in
            try request.name.bound("name")
        }
    }

    public func encodeEtcdLeader(_ entry: KeyEntry, _ header: Wire.Etcd.Header) -> Bytes {
        withExtendedLifetime(entry) {
            let message = arena.make(v3electionpb__leader_response__init)
            message.pointee.header = build(header)
            message.pointee.kv = buildEtcd(entry)
            return pack(message)
        }
    }

    /// Nil when nobody is named.
    public func decodeEtcdProclaim(_ span: RawSpan) throws(Wire.DecodeFailure) -> (candidacy: Wire.Etcd.Candidacy?, value: Bytes) {
        try unpack(v3electionpb__proclaim_request__unpack, "ProclaimRequest", span) { request throws(Wire.DecodeFailure) in
            (try request.leader?.pointee.candidacy, request.value.owned)
        }
    }

    /// Nil when nobody is named.
    public func decodeEtcdResign(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.Candidacy? {
        try unpack(v3electionpb__resign_request__unpack, "ResignRequest", span) { request throws(Wire.DecodeFailure) in
            try request.leader?.pointee.candidacy
        }
    }
}

extension V3electionpb__LeaderKey {
    fileprivate var candidacy: Wire.Etcd.Candidacy {
        get throws(Wire.DecodeFailure) {
            Wire.Etcd.Candidacy(
                election: try name.bound("name"), key: try key.bound("key"), revision: UInt64(bitPattern: rev),
                lease: UInt64(bitPattern: lease))
        }
    }
}
