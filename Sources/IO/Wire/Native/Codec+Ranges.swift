public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    /// What Range asks.
    public struct RangeRequest: Equatable, Sendable {
        public enum Content: Sendable { case values, keysAlone, count }

        public var start: Bytes
        /// The first key that is not wanted; nil: all to the last.
        public var end: Bytes?
        /// Only keys that stand behind this one; empty: all.
        public var after: Bytes
        /// 0: no limit.
        public var limit: UInt64
        public var content: Content
        /// As of which revision; 0: of now.
        public var revision: UInt64
        public var consistency: Consistency

        public init(
            _ keys: KeyRange, after: Bytes = Bytes(), limit: UInt64 = 0, _ content: Content = .values, at revision: UInt64 = 0,
            _ consistency: Consistency = .linearizable
        ) {
            (start, end) = keys.bounds
            self.after = after
            self.limit = limit
            self.content = content
            self.revision = revision
            self.consistency = consistency
        }

        public var keys: KeyRange { .span(from: start, before: end) }

        /// The same for a transaction.
        public var query: RangeQuery {
            let first = after.isEmpty ? start : max(start, after.appending(Bytes([0])))
            return RangeQuery(
                .span(from: first, before: end), at: revision, limit: limit,
                content == .count ? .count : content == .keysAlone ? .keysAlone : .values)
        }
    }

    /// One message of the stream that answers Range.
    public struct RangePage: Equatable, Sendable {
        public var entries: [KeyEntry]
        /// Of the store that has these keys; only the first message tells.
        public var revision: UInt64
        public var count: UInt64
        /// In the first message only; 0 if the member does not report it.
        public var cluster: ClusterID

        public init(entries: [KeyEntry], revision: UInt64, count: UInt64, cluster: ClusterID = 0) {
            self.entries = entries
            self.revision = revision
            self.count = count
            self.cluster = cluster
        }
    }
}

extension Wire.Codec {
    public func decodeRange(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.RangeRequest {
        try unpack(swiftwater__v1__range_request__unpack, "RangeRequest", span) { (request) throws(Wire.DecodeFailure) in
            try request.request
        }
    }

    public func encode(_ request: Wire.RangeRequest) -> Bytes {
        withExtendedLifetime(request) {
            let message = arena.make(swiftwater__v1__range_request__init)
            message.pointee.keys_case = SWIFTWATER__V1__RANGE_REQUEST__KEYS_SPAN
            message.pointee.span = build(request.start, request.end)
            message.pointee.start_after = ProtobufCBinaryData(borrowing: request.after)
            message.pointee.limit = request.limit
            message.pointee.keys_only = request.content == .keysAlone ? 1 : 0
            message.pointee.count_only = request.content == .count ? 1 : 0
            message.pointee.at_revision = request.revision
            message.pointee.consistency = request.consistency.coded
            return pack(message)
        }
    }

    /// One message of the stream that answers Range; `revision`, `cluster` and `header` are in the first.
    public func encodeRange(
        _ entries: [KeyEntry], withValues: Bool = true, count: UInt64 = 0, revision: UInt64 = 0, cluster: ClusterID = 0,
        header: Wire.ResponseHeader? = nil
    ) -> Bytes {
        withExtendedLifetime(entries) {
            let message = arena.make(swiftwater__v1__range_response__init)
            (message.pointee.n_entries, message.pointee.entries) = build(entries.map { build($0, withValue: withValues) })
            (message.pointee.revision, message.pointee.count) = (revision, count)
            message.pointee.cluster_id = cluster.rawValue
            message.pointee.header = build(header)
            return pack(message)
        }
    }

    /// Points at the bytes of `entry`, which the caller keeps alive.
    func build(_ entry: KeyEntry, withValue: Bool = true) -> UnsafeMutablePointer<Swiftwater__V1__KeyValue> {
        let message = arena.make(swiftwater__v1__key_value__init)
        message.pointee.key = ProtobufCBinaryData(borrowing: entry.key)
        if withValue { message.pointee.value = build(entry.value) }
        (message.pointee.revision, message.pointee.created) = (entry.modified, entry.created)
        (message.pointee.version, message.pointee.lease) = (entry.version, entry.lease)
        return message
    }

    /// Values that were not asked for are empty data.
    public func decodeRangeResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.RangePage {
        try unpack(swiftwater__v1__range_response__unpack, "RangeResponse", span) { response throws(Wire.DecodeFailure) in
            var entries: [KeyEntry] = []
            entries.reserveCapacity(response.n_entries)
            for place in 0..<response.n_entries { entries.append(try response.entries[place]!.pointee.entry) }
            return Wire.RangePage(
                entries: entries, revision: response.revision, count: response.count, cluster: ClusterID(response.cluster_id))
        }
    }
}

extension Swiftwater__V1__RangeRequest {
    var request: Wire.RangeRequest {
        get throws(Wire.DecodeFailure) {
            let keys: KeyRange
            switch keys_case {
            case SWIFTWATER__V1__RANGE_REQUEST__KEYS_PREFIX: keys = .prefix(try prefix.bound("prefix"))
            case SWIFTWATER__V1__RANGE_REQUEST__KEYS_SPAN: keys = try span.pointee.range
            case SWIFTWATER__V1__RANGE_REQUEST__KEYS_KEY: keys = .key(try key.key)
            default: throw .missing("key, prefix or span")
            }
            return Wire.RangeRequest(
                keys, after: try start_after.bound("start_after"), limit: limit,
                count_only != 0 ? .count : keys_only != 0 ? .keysAlone : .values, at: at_revision, try read(consistency))
        }
    }
}

extension Swiftwater__V1__KeyValue {
    var entry: KeyEntry {
        get throws(Wire.DecodeFailure) {
            KeyEntry(
                key: key.owned, value: try value?.pointee.value ?? .data(Bytes()), created: created, modified: revision,
                version: version, lease: lease)
        }
    }
}
