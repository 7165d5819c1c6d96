public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    public struct WatchRequest: Equatable, Sendable {
        public var keys: KeyRange
        /// The first revision whose changes are wanted; 0: those from now on.
        public var from: UInt64
        public var wantsBefore: Bool
        /// Nil: of both kinds.
        public var only: KeyChange.Kind?

        public init(_ keys: KeyRange, from: UInt64 = 0, wantsBefore: Bool = false, only: KeyChange.Kind? = nil) {
            self.keys = keys
            self.from = from
            self.wantsBefore = wantsBefore
            self.only = only
        }
    }

    /// One message of the stream that answers a watch.
    public struct WatchMessage: Equatable, Sendable {
        /// Up to where all changes are told.
        public var revision: UInt64
        public var changes: [KeyChange]
        /// What was asked for is compacted, and this is the earliest revision that can be read.
        public var compacted: UInt64?
        /// 0 if the member does not report it.
        public var cluster: ClusterID

        public init(revision: UInt64, changes: [KeyChange] = [], compacted: UInt64? = nil, cluster: ClusterID = 0) {
            self.revision = revision
            self.changes = changes
            self.compacted = compacted
            self.cluster = cluster
        }
    }
}

extension Wire.Codec {
    public func decodeWatch(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WatchRequest {
        try unpack(swiftwater__v1__watch_request__unpack, "WatchRequest", span) { request throws(Wire.DecodeFailure) in
            let keys: KeyRange
            switch request.keys_case {
            case SWIFTWATER__V1__WATCH_REQUEST__KEYS_KEY: keys = .key(try request.key.key)
            case SWIFTWATER__V1__WATCH_REQUEST__KEYS_PREFIX: keys = .prefix(try request.prefix.bound("prefix"))
            case SWIFTWATER__V1__WATCH_REQUEST__KEYS_SPAN: keys = try request.span.pointee.range
            default: throw .missing("key, prefix or span")
            }
            let only: KeyChange.Kind?
            switch request.only {
            case SWIFTWATER__V1__WATCH_REQUEST__ONLY__ALL: only = nil
            case SWIFTWATER__V1__WATCH_REQUEST__ONLY__SETS: only = .set
            case SWIFTWATER__V1__WATCH_REQUEST__ONLY__DELETES: only = .delete
            default: throw .unknownValue("Only", Int(Int32(bitPattern: request.only.rawValue)))
            }
            return Wire.WatchRequest(keys, from: request.from_revision, wantsBefore: request.with_previous != 0, only: only)
        }
    }

    public func encode(_ request: Wire.WatchRequest) -> Bytes {
        withExtendedLifetime(request) {
            let message = arena.make(swiftwater__v1__watch_request__init)
            switch request.keys {
            case .key(let key):
                message.pointee.keys_case = SWIFTWATER__V1__WATCH_REQUEST__KEYS_KEY
                message.pointee.key = ProtobufCBinaryData(borrowing: key)
            case .span(let start, let end):
                message.pointee.keys_case = SWIFTWATER__V1__WATCH_REQUEST__KEYS_SPAN
                message.pointee.span = build(start, end)
            }
            message.pointee.from_revision = request.from
            message.pointee.with_previous = request.wantsBefore ? 1 : 0
            switch request.only {
            case nil: break
            case .set: message.pointee.only = SWIFTWATER__V1__WATCH_REQUEST__ONLY__SETS
            case .delete: message.pointee.only = SWIFTWATER__V1__WATCH_REQUEST__ONLY__DELETES
            }
            return pack(message)
        }
    }

    public func encode(_ news: Wire.WatchMessage) -> Bytes {
        withExtendedLifetime(news) {
            let message = arena.make(swiftwater__v1__watch_response__init)
            message.pointee.revision = news.revision
            message.pointee.compacted_revision = news.compacted ?? 0
            message.pointee.cluster_id = news.cluster.rawValue
            (message.pointee.n_changes, message.pointee.changes) = build(news.changes.map { build($0) })
            return pack(message)
        }
    }

    public func decodeProgress(_ span: RawSpan) throws(Wire.DecodeFailure) -> (keys: KeyRange, after: UInt64) {
        try unpack(swiftwater__v1__progress_request__unpack, "ProgressRequest", span) { request throws(Wire.DecodeFailure) in
            let keys: KeyRange
            switch request.keys_case {
            case SWIFTWATER__V1__PROGRESS_REQUEST__KEYS_KEY: keys = .key(try request.key.key)
            case SWIFTWATER__V1__PROGRESS_REQUEST__KEYS_PREFIX: keys = .prefix(try request.prefix.bound("prefix"))
            case SWIFTWATER__V1__PROGRESS_REQUEST__KEYS_SPAN: keys = try request.span.pointee.range
            default: throw .missing("key, prefix or span")
            }
            return (keys, request.after_revision)
        }
    }

    public func encodeProgress(revision: UInt64, lastChange: UInt64, cluster: ClusterID) -> Bytes {
        let message = arena.make(swiftwater__v1__progress_response__init)
        message.pointee.revision = revision
        message.pointee.last_change = lastChange
        message.pointee.cluster_id = cluster.rawValue
        return pack(message)
    }

    func build(_ change: KeyChange) -> UnsafeMutablePointer<Swiftwater__V1__Change> {
        let message = arena.make(swiftwater__v1__change__init)
        message.pointee.key = ProtobufCBinaryData(borrowing: change.key)
        message.pointee.revision = change.revision
        if let now = change.now {
            message.pointee.value = build(now.value)
            message.pointee.created = now.created
            message.pointee.version = now.version
            message.pointee.lease = now.lease
        } else {
            message.pointee.type = SWIFTWATER__V1__CHANGE__TYPE__DELETE
        }
        message.pointee.previous = change.before.map { build($0.value) }
        return message
    }

    public func decodeWatchResponse(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.WatchMessage {
        try unpack(swiftwater__v1__watch_response__unpack, "WatchResponse", span) { response throws(Wire.DecodeFailure) in
            var changes: [KeyChange] = []
            changes.reserveCapacity(response.n_changes)
            for place in 0..<response.n_changes { changes.append(try response.changes[place]!.pointee.change) }
            return Wire.WatchMessage(
                revision: response.revision, changes: changes,
                compacted: response.compacted_revision == 0 ? nil : response.compacted_revision, cluster: ClusterID(response.cluster_id))
        }
    }
}

extension Swiftwater__V1__Change {
    var change: KeyChange {
        get throws(Wire.DecodeFailure) {
            let key = key.owned
            var change = KeyChange(key: key, revision: revision, now: nil)
            if type != SWIFTWATER__V1__CHANGE__TYPE__DELETE {
                guard let value else { throw .missing("value") }
                change.now = KeyEntry(
                    key: key, value: try value.pointee.value, created: created, modified: revision, version: version, lease: lease)
            }
            // Of what was before, only the value is told.
            change.before = try previous.map { previous throws(Wire.DecodeFailure) in
                KeyEntry(key: key, value: try previous.pointee.value, created: 0, modified: 0, version: 0, lease: 0)
            }
            return change
        }
    }
}
