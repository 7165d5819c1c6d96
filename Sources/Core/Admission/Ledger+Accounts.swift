extension Ledger {
    /// A watch takes under 1 KiB, so watches get at most an eighth of the memory.
    public static let memoryPerWatch = 8 << 10
    /// Measured for an idle HTTP/2 connection with one stream, without and with TLS.
    public static let plainConnectionBytes = 24 << 10
    public static let secureConnectionBytes = 48 << 10

    /// docs/internals/memory.md lists the limits and what happens at each.
    public enum Account: CaseIterable, Sendable {
        /// gRPC and HTTP/1.1 together; see `ConnectionTable`.
        case connections
        /// See `Ledger.isPinned`. Fewer than `connections`, so that watchers cannot lock out writers, nor lock waiters the unlock.
        case pinnedConnections
        /// Open HTTP/2 streams.
        case calls
        /// Bytes of requests that are being received, and of the headers of open calls.
        case inbound
        /// Bytes held for responses that clients have not read.
        case outbound
        /// Bytes of large requests, from their announcement until their response; see `LedgerQueue`.
        case uploads
        /// The part of `outbound` that HTTP responses hold while they wait for this member; see `LedgerShare`. Responses that wait for
        /// their clients delay nobody, and are evicted when `outbound` is full.
        case httpResponses
        /// Bytes reserved for large requests and password hashes; see `ScratchQueue`. Its limit is the free memory.
        case scratch
        /// Bytes of cancelled requests that are still being worked on.
        case abandonedBytes
        case watchers, watchedBytes, lockWaiters, healthWatchers, dashboards
        /// Requests of peers for log records.
        case fetches
        /// Calls to other members on behalf of a client.
        case callsOut
        case backups
    }
}

extension Ledger.Account {
    /// For the log, snapshots, outgoing connections and name lookups. A member that cannot open its next segment must stop.
    private static let reservedDescriptors = 256

    func limit(memory: Int, descriptors: Int, maxMessageBytes: Int) -> Int {
        func buffer(_ divisor: Int, atMost most: Int, messages: Int = 2) -> Int {
            max(min(memory / divisor, most), messages * maxMessageBytes)
        }
        let connections = min(max(descriptors / 4, descriptors - Self.reservedDescriptors), max(20_000, memory / (256 << 10)))
        return switch self {
        case .connections: connections
        case .pinnedConnections: connections - connections / 6
        case .calls: 1 << 17
        case .inbound, .abandonedBytes: buffer(12, atMost: 256 << 20)
        case .outbound: buffer(6, atMost: 512 << 20, messages: 4)
        case .uploads: min(memory / 64, 16 << 20)
        case .httpResponses: Self.outbound.limit(memory: memory, descriptors: descriptors, maxMessageBytes: maxMessageBytes) / 4
        case .scratch: memory
        case .watchers: max(100_000, memory / Ledger.memoryPerWatch)
        case .watchedBytes: buffer(12, atMost: 256 << 20) / 4
        case .lockWaiters: 10_000
        case .healthWatchers: 1_024
        case .dashboards: 80
        case .fetches, .callsOut: 16
        case .backups: 2
        }
    }

    /// A connection may draw on the reserve until it holds this much. Zero: the account has no reserve.
    var smallHolding: Int {
        switch self {
        case .calls, .watchers, .lockWaiters, .healthWatchers: 128
        case .watchedBytes: 256 << 10
        case .dashboards: 1
        case .connections, .pinnedConnections, .inbound, .outbound, .uploads, .httpResponses, .scratch, .abandonedBytes, .fetches,
            .callsOut, .backups:
            0
        }
    }

    /// The position in `allCases`. A synthesized `rawValue` is not inlined into other modules.
    @inlinable var index: Int { Int(unsafeBitCast(self, to: UInt8.self)) }

    var pinsConnection: Bool { self == .watchers || self == .lockWaiters }

    /// The label in metrics.
    public var name: String { words.name }
    /// What the account counts, for error messages.
    var unit: String { words.unit }

    private var words: (name: String, unit: String) {
        switch self {
        case .connections: ("connections", "connections")
        case .pinnedConnections: ("pinned_connections", "connections with a watch or a lock waiter")
        case .calls: ("calls", "open calls")
        case .inbound: ("inbound_bytes", "bytes of unfinished requests")
        case .outbound: ("outbound_bytes", "bytes of unread responses")
        case .uploads: ("upload_bytes", "bytes of large requests")
        case .httpResponses: ("http_response_bytes", "bytes of HTTP responses")
        case .scratch: ("scratch_bytes", "bytes for large requests and sign-ins")
        case .abandonedBytes: ("abandoned_bytes", "bytes of cancelled requests")
        case .watchers: ("watchers", "watchers")
        case .watchedBytes: ("watched_bytes", "bytes of watched keys")
        case .lockWaiters: ("lock_waiters", "waiters for locks and jobs")
        case .healthWatchers: ("health_watchers", "health watchers")
        case .dashboards: ("dashboards", "dashboards")
        case .fetches: ("fetches", "log fetches")
        case .callsOut: ("calls_out", "calls to other members")
        case .backups: ("backups", "backups")
        }
    }
}
