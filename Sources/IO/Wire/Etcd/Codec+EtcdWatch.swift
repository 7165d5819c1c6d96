public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire.Etcd {
    /// What a client says on a stream of etcd's Watch.
    public enum WatchRequest: Equatable, Sendable {
        case create(WatchCreation)
        case cancel(Int64)
        case progress
        /// Of a later etcd: ignored.
        case unknown
    }

    public struct WatchCreation: Equatable, Sendable {
        /// Chosen by the client; 0: by the server.
        public var id: Int64
        /// Nil when there can be no key between its bounds.
        public var keys: KeyRange?
        /// The first revision whose changes are wanted; 0: those from now on.
        public var from: Int64
        /// Nil: of both kinds.
        public var only: KeyChange.Kind?
        public var wantsBefore: Bool
        /// When nothing happens it is told how far it is, now and then.
        public var wantsProgress: Bool
        /// A large answer may come in fragments.
        public var takesFragments: Bool
    }

    /// What stands around the events of an answer.
    public struct WatchResponse: Equatable, Sendable {
        public var header: Header
        /// `noWatch`: of none, or of all.
        public var id: Int64
        public var isCreated = false
        public var isCanceled = false
        /// It is canceled as what it wants is compacted: the earliest revision that can be watched.
        public var compacted: UInt64 = 0
        public var reason = ""
        /// The rest of the events follows in the next answer.
        public var isFragment = false

        public static let noWatch: Int64 = -1

        public init(_ header: Header, id: Int64) {
            self.header = header
            self.id = id
        }
    }
}

extension Wire.Codec {
    /// Room for the other fields of a response with events. The first watcher then needs no copy of them.
    private static let watchHeadBytes = 64

    public func decodeEtcdWatch(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.Etcd.WatchRequest {
        try unpack(etcdserverpb__watch_request__unpack, "WatchRequest", span) { request throws(Wire.DecodeFailure) in
            switch request.request_union_case {
            case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
                return .create(try request.create_request.pointee.creation)
            case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST: return .cancel(request.cancel_request.pointee.watch_id)
            case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST: return .progress
            default: return .unknown
            }
        }
    }

    /// Whether one of these `WatchRequest` messages has a `create_request`.
    public func createsEtcdWatch(_ messages: [Bytes]) throws -> Bool {
        try messages.contains { message in
            try message.withSpan { span in
                try unpack(etcdserverpb__watch_request__unpack, "WatchRequest", span) {
                    $0.request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST
                }
            }
        }
    }

    /// Events for a response: encoded once for all who hear them.
    public func encodeEtcdEvents(_ changes: ArraySlice<KeyChange>) -> Bytes {
        let message = arena.make(etcdserverpb__watch_response__init)
        (message.pointee.n_events, message.pointee.events) = build(changes.map { build(event: $0) })
        return withExtendedLifetime(changes) { pack(message, headroom: Self.watchHeadBytes) }
    }

    private func build(event change: KeyChange) -> UnsafeMutablePointer<Mvccpb__Event>? {
        let event = arena.make(mvccpb__event__init)
        if let now = change.now {
            event.pointee.kv = buildEtcd(now)
        } else {
            event.pointee.type = MVCCPB__EVENT__EVENT_TYPE__DELETE
            let key = arena.make(mvccpb__key_value__init)
            key.pointee.key = ProtobufCBinaryData(borrowing: change.key)
            key.pointee.mod_revision = Int64(change.revision)
            event.pointee.kv = key
        }
        event.pointee.prev_kv = change.before.map { buildEtcd($0) }
        return event
    }

    /// `events`: of `encodeEtcdEvents`.
    public func encode(_ response: Wire.Etcd.WatchResponse, events: [Bytes] = []) -> Bytes {
        let message = arena.make(etcdserverpb__watch_response__init)
        message.pointee.header = build(response.header)
        message.pointee.watch_id = response.id
        message.pointee.created = response.isCreated ? 1 : 0
        message.pointee.canceled = response.isCanceled ? 1 : 0
        message.pointee.compact_revision = Int64(response.compacted)
        message.pointee.cancel_reason = arena.copy(response.reason)
        message.pointee.fragment = response.isFragment ? 1 : 0
        // Messages that stand behind each other are one: the events have the highest number of all fields.
        let head = pack(message)
        guard events.count == 1 else { return events.reduce(head) { $0.appending($1) } }
        return events[0].prepending(head.count) { room in head.withUnsafeBytes { room.copyMemory(from: $0) } }
    }
}

extension Etcdserverpb__WatchCreateRequest {
    fileprivate var creation: Wire.Etcd.WatchCreation {
        get throws(Wire.DecodeFailure) {
            let (start, end) = (key.len == 0 ? [0] : try key.bound("key"), try range_end.bound("range_end"))
            var keys = end.isEmpty || end == [0] || start < end ? KeyRange(etcd: start, end: end) : nil
            let filters = UnsafeBufferPointer(start: self.filters, count: n_filters)
            let only: KeyChange.Kind?
            switch (
                filters.contains(ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT),
                filters.contains(ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE)
            ) {
            case (false, false): only = nil
            case (true, false): only = .delete
            case (false, true): only = .set
            case (true, true):
                only = nil
                // No key stands there.
                if keys != nil { keys = .span(from: [0], before: [0]) }
            }
            return Wire.Etcd.WatchCreation(
                id: watch_id, keys: keys, from: start_revision, only: only, wantsBefore: prev_kv != 0, wantsProgress: progress_notify != 0,
                takesFragments: fragment != 0)
        }
    }
}
