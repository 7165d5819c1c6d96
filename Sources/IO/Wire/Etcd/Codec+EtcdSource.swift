public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// What an etcd tells of its changes.
    public struct News: Equatable, Sendable {
        /// The newest that it had when it said this.
        public var revision: UInt64
        public var changes: [KeyChange] = []
        /// The rest of the last revision follows.
        public var isFragment = false
        /// Nothing more comes: the reason, and the earliest revision that is still known when that is it.
        public var ending: String?
        public var compacted: UInt64 = 0
    }

    /// How much an etcd holds, and who says so.
    public struct Extent: Equatable, Sendable {
        public var revision: UInt64
        public var count: UInt64
        public var member: UInt64
    }
}

// What a client asks of an etcd that is to be followed.
extension Wire.Codec {
    private static let firstKey: Bytes = [0]

    /// How many keys there were at a revision; 0: are now.
    public func encodeEtcdCount(at revision: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__range_request__init)
        message.pointee.key = ProtobufCBinaryData(borrowing: Self.firstKey)
        message.pointee.range_end = ProtobufCBinaryData(borrowing: Self.firstKey)
        message.pointee.revision = Int64(revision)
        message.pointee.count_only = 1
        return pack(message)
    }

    public func decodeEtcdExtent(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.Extent {
        try unpack(etcdserverpb__range_response__unpack, "RangeResponse", span) { response throws(Wire.DecodeFailure) in
            guard let header = response.header else { throw .missing("header") }
            return Wire.Etcd.Extent(
                revision: UInt64(bitPattern: header.pointee.revision), count: UInt64(bitPattern: response.count),
                member: header.pointee.member_id)
        }
    }

    /// All changes from a revision on.
    public func encodeEtcdWatch(from revision: UInt64, inFragments: Bool) -> Bytes {
        let creation = arena.make(etcdserverpb__watch_create_request__init)
        creation.pointee.key = ProtobufCBinaryData(borrowing: Self.firstKey)
        creation.pointee.range_end = ProtobufCBinaryData(borrowing: Self.firstKey)
        creation.pointee.start_revision = Int64(revision)
        creation.pointee.fragment = inFragments ? 1 : 0
        let message = arena.make(etcdserverpb__watch_request__init)
        message.pointee.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST
        message.pointee.create_request = creation
        return pack(message)
    }

    /// One response may hold millions of events, more than the arena does, so each is unpacked on its own.
    public func decodeEtcdNews(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.News {
        let eventsField = 11
        guard let envelope = Envelope(span.withUnsafeBytes { Bytes(copying: $0) }, taking: eventsField, most: .max) else {
            throw .malformed("WatchResponse")
        }
        var news = try unpack(etcdserverpb__watch_response__unpack, "WatchResponse", envelope.rest) { response throws(Wire.DecodeFailure) in
            Wire.Etcd.News(
                revision: UInt64(bitPattern: response.header?.pointee.revision ?? 0), isFragment: response.fragment != 0,
                ending: response.canceled != 0 ? try response.cancel_reason.text("cancel_reason", most: .max) : nil,
                compacted: UInt64(bitPattern: response.compact_revision))
        }
        news.changes = try envelope.elements.map(decodeEtcdEvent)
        return news
    }

    private func decodeEtcdEvent(_ bytes: Bytes) throws(Wire.DecodeFailure) -> KeyChange {
        try unpack(mvccpb__event__unpack, "Event", bytes) { event throws(Wire.DecodeFailure) in
            guard let now = event.kv?.pointee.entry else { throw .missing("kv") }
            return KeyChange(key: now.key, revision: now.modified, now: event.type == MVCCPB__EVENT__EVENT_TYPE__DELETE ? nil : now)
        }
    }

    public func decodeEtcdClientURLs(_ span: RawSpan) throws(Wire.DecodeFailure) -> (cluster: ClusterID, urls: [String]) {
        try unpack(etcdserverpb__member_list_response__unpack, "MemberListResponse", span) { response in
            let urls = (0..<response.n_members).map { response.members[$0]!.pointee }.flatMap { member in
                (0..<member.n_clienturls).map { String(decoding: member.clienturls[$0].buffer, as: UTF8.self) }
            }
            return (ClusterID(response.header?.pointee.cluster_id ?? 0), urls)
        }
    }

    /// The ids of all leases.
    public func encodeEtcdLeasesRequest() -> Bytes { pack(arena.make(etcdserverpb__lease_leases_request__init)) }

    public func decodeEtcdLeaseIDs(_ span: RawSpan) throws(Wire.DecodeFailure) -> [UInt64] {
        try unpack(etcdserverpb__lease_leases_response__unpack, "LeaseLeasesResponse", span) { response in
            (0..<response.n_leases).map { UInt64(bitPattern: response.leases[$0]!.pointee.id) }
        }
    }

    public func encodeEtcdTimeToLive(_ id: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__lease_time_to_live_request__init)
        message.pointee.id = Int64(bitPattern: id)
        return pack(message)
    }

    /// Without a time to live when there is no such lease.
    public func decodeEtcdLease(_ span: RawSpan) throws(Wire.DecodeFailure) -> Lease {
        try unpack(etcdserverpb__lease_time_to_live_response__unpack, "LeaseTimeToLiveResponse", span) {
            var lease = Lease(id: UInt64(bitPattern: $0.id), etcdSeconds: $0.ttl < 0 ? 0 : $0.grantedttl)
            lease.leftMs = min(UInt64(clamping: $0.ttl), lease.etcdSeconds) * 1000
            return lease
        }
    }

    /// From here on etcd refuses every write, and every end of a lease, with "etcdserver: corrupt cluster"; reads and watches go on.
    public func encodeEtcdFence(_ member: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__alarm_request__init)
        message.pointee.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE
        message.pointee.memberid = member
        message.pointee.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT
        return pack(message)
    }

    public func encodeEtcdSnapshotRequest() -> Bytes { pack(arena.make(etcdserverpb__snapshot_request__init)) }

    public func decodeEtcdSnapshot(_ span: RawSpan) throws(Wire.DecodeFailure) -> (piece: Bytes, left: UInt64) {
        try unpack(etcdserverpb__snapshot_response__unpack, "SnapshotResponse", span) { ($0.blob.owned, $0.remaining_bytes) }
    }

    /// A key as etcd stores it.
    public func decodeEtcdRecord(_ bytes: Bytes) throws(Wire.DecodeFailure) -> KeyEntry {
        try unpack(mvccpb__key_value__unpack, "KeyValue", bytes) { $0.entry }
    }
}

// What a client asks of an etcd that is to take the place of the store.
extension Wire.Codec {
    /// Keys from `start` on that stand before `end`, as they are now. A zero byte: to the last.
    public func encodeEtcdPage(from start: Bytes, before end: Bytes, limit: Int) -> Bytes {
        withExtendedLifetime((start, end)) {
            let message = arena.make(etcdserverpb__range_request__init)
            message.pointee.key = ProtobufCBinaryData(borrowing: start)
            message.pointee.range_end = ProtobufCBinaryData(borrowing: end)
            message.pointee.limit = Int64(limit)
            return pack(message)
        }
    }

    public func decodeEtcdPage(_ span: RawSpan) throws(Wire.DecodeFailure) -> (entries: [KeyEntry], hasMore: Bool) {
        try unpack(etcdserverpb__range_response__unpack, "RangeResponse", span) { response in
            ((0..<response.n_kvs).map { response.kvs[$0]!.pointee.entry }, response.more != 0)
        }
    }

    /// All of these as one revision, if the key of `claim` has its value. A list is put as JSON.
    public func encodeEtcdTransaction(_ changes: [KeyChange], deleting ranges: [KeyRange], if claim: KeyEntry?) -> Bytes {
        withExtendedLifetime((changes, claim)) {
            let message = arena.make(etcdserverpb__txn_request__init)
            if let claim {
                let comparison = arena.make(etcdserverpb__compare__init)
                comparison.pointee.key = ProtobufCBinaryData(borrowing: claim.key)
                comparison.pointee.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE
                comparison.pointee.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE
                comparison.pointee.value = buildEtcd(claim.value)
                (message.pointee.n_compare, message.pointee.compare) = build([comparison])
            }
            (message.pointee.n_success, message.pointee.success) = build(
                ranges.map { build(etcdDeletion: $0) }
                    + changes.map { change in change.now.map { build(etcdPut: $0) } ?? build(etcdDeletion: .key(change.key)) })
            return pack(message)
        }
    }

    private func build(etcdPut entry: KeyEntry) -> UnsafeMutablePointer<Etcdserverpb__RequestOp>? {
        let (part, put) = (arena.make(etcdserverpb__request_op__init), arena.make(etcdserverpb__put_request__init))
        put.pointee.key = ProtobufCBinaryData(borrowing: entry.key)
        (put.pointee.value, put.pointee.lease) = (buildEtcd(entry.value), Int64(bitPattern: entry.lease))
        part.pointee.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT
        part.pointee.request_put = put
        return part
    }

    private func build(etcdDeletion keys: KeyRange) -> UnsafeMutablePointer<Etcdserverpb__RequestOp>? {
        let (part, deletion) = (arena.make(etcdserverpb__request_op__init), arena.make(etcdserverpb__delete_range_request__init))
        (deletion.pointee.key, deletion.pointee.range_end) = (copy(keys.bounds.start), copy(keys.etcdEnd))
        part.pointee.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE
        part.pointee.request_delete_range = deletion
        return part
    }

    /// The revision that etcd has after it; nil when its comparison failed.
    public func decodeEtcdTransactionRevision(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64? {
        try unpack(etcdserverpb__txn_response__unpack, "TxnResponse", span) { response throws(Wire.DecodeFailure) in
            guard let header = response.header else { throw .missing("header") }
            return response.succeeded != 0 ? UInt64(bitPattern: header.pointee.revision) : nil
        }
    }

    public func encodeEtcdGrantRequest(_ lease: Lease) -> Bytes {
        let message = arena.make(etcdserverpb__lease_grant_request__init)
        (message.pointee.id, message.pointee.ttl) = (Int64(bitPattern: lease.id), Int64(lease.etcdSeconds))
        return pack(message)
    }

    public func encodeEtcdKeepAliveRequest(_ id: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__lease_keep_alive_request__init)
        message.pointee.id = Int64(bitPattern: id)
        return pack(message)
    }

    public func encodeEtcdRevokeRequest(_ id: UInt64) -> Bytes {
        let message = arena.make(etcdserverpb__lease_revoke_request__init)
        message.pointee.id = Int64(bitPattern: id)
        return pack(message)
    }

    /// The time to live of a lease that was kept alive, in seconds; 0 when there is no such lease.
    public func decodeEtcdKeptSeconds(_ span: RawSpan) throws(Wire.DecodeFailure) -> UInt64 {
        try unpack(etcdserverpb__lease_keep_alive_response__unpack, "LeaseKeepAliveResponse", span) { UInt64(clamping: $0.ttl) }
    }
}

extension Lease {
    /// Its time to live as etcd counts it.
    public var etcdSeconds: UInt64 { (ttlMs + 999) / 1000 }
}

extension Mvccpb__KeyValue {
    fileprivate var entry: KeyEntry {
        KeyEntry(
            key: key.owned, value: .data(value.owned), created: UInt64(bitPattern: create_revision),
            modified: UInt64(bitPattern: mod_revision), version: UInt64(bitPattern: version), lease: UInt64(bitPattern: lease))
    }
}

extension Lease {
    /// With a time to live as near to etcd's as there is one; 0: none.
    public init(id: UInt64, etcdSeconds seconds: Int64) {
        let range = Self.etcdTimesToLive
        let longest = Int64(range.upperBound / 1000)
        self.init(id: id, ttlMs: seconds <= 0 ? 0 : max(range.lowerBound, UInt64(min(seconds, longest)) * 1000))
    }
}
