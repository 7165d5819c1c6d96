import Base
import EventLoop
import Keyspace
import Node
import Replica

/// One version of the store, handed out in slices as the client reads and the loop has time.
///
/// It holds only the keys that are still to be sent, so it needs no history, and writes to other keys cost it nothing.
public final class Listing {
    /// `entries` tell the size of each value without counting it, and `entriesAlone` have empty values.
    public enum Content: Sendable { case names, entries, entriesAlone, entriesWithValues, count }

    /// Holds what `Content` asks for. The first slice may be empty, and so may the last. A count has one slice.
    public struct Slice {
        public var names: [Bytes] = []
        public var entries: [KeyEntry] = []
        public var count = 0
        public let revision: UInt64
        public let age: LocalAge?
        public var isFirst = true
        /// The handler ends the call after this one.
        public var isLast = false

        public var isEmpty: Bool { names.isEmpty && entries.isEmpty }
    }

    fileprivate static let sliceKeys = 2_000
    fileprivate static let sliceBytes = 128 << 10

    private let call: Call
    private let version: RequestID
    private let content: Content
    private let each: (Slice) -> Void
    /// Nil once the call has ended.
    private var source: RangeSource?
    private var slice: Slice
    private var isScheduled = false
    private var isCounted = false

    /// `version`: the request that froze the source.
    init(_ call: Call, _ source: RangeSource, of version: RequestID, _ content: Content, first: Slice, each: @escaping (Slice) -> Void) {
        (self.call, self.source, self.version, self.content, slice, self.each) = (call, source, version, content, first, each)
    }

    /// `isOneMessage`: the slices are parts of a single message, within which a client looks for no status.
    func begin(isOneMessage: Bool = false) {
        if case .found(let found) = source { call.exchange.countUnsent(found.heldBytes) }
        call.store.versions.whenTooOld(version) { [self] in
            if isOneMessage, !slice.isFirst { call.exchange.interrupt() }
            call.fail(call.readTooSlow)
        }
        // After a slow reader this may be the last holder of every key.
        call.whenEnded { [self] in if let source = source.take() { call.store.loop.letGo(of: source) } }
        call.exchange.onWritable = { self.schedule() }
        // Most listings end in their first step, and a burst of those must not fill the buffer for responses.
        if !call.exchange.isWritable || !call.exchange.hasRoom { narrow() }
        schedule()
    }

    /// Lets go of the keys that are not to be sent, and counts what the rest takes.
    private func narrow() {
        guard !slice.isLast, !call.isClosed, case .version(let keyspace, let scan) = source else { return }
        let rest = keyspace.narrowed(to: scan)
        source = .version(rest, scan)
        call.store.versions.narrow(version, to: scan)
        if !exchange(&isCounted, with: true) { call.exchange.countUnsent(rest.ownBytes) }
    }

    private func schedule() {
        guard !slice.isLast, !isScheduled, !call.isClosed, call.exchange.isWritable else { return }
        isScheduled = true
        if call.exchange.hasRoom { call.postpone(step) } else { call.exchange.whenRoom { [self] in call.postpone(step) } }
    }

    private func step() {
        isScheduled = false
        defer {
            narrow()
            schedule()
        }
        guard !call.isClosed, call.exchange.hasRoom else { return }
        call.store.versions.noteProgress(of: version)
        switch source {
        case .version(let keyspace, let scan): read(keyspace, scan)
        case .found(let found):
            slice.entries = Array(found.takeNext(Self.sliceBytes))
            slice.isLast = found.isTaken
        case nil: return
        }
        guard slice.isLast || !slice.isEmpty || slice.isFirst && content != .count else { return }
        call.record.note(slice)
        each(slice)
        (slice.names, slice.entries, slice.isFirst) = ([], [], false)
    }

    private func read(_ keyspace: FrozenKeyspace, _ scan: KeyScan) {
        var scan = scan
        switch content {
        case .names: slice.names = keyspace.keys(&scan, maxKeys: Self.sliceKeys, maxBytes: Self.sliceBytes, maxLooked: Self.sliceKeys)
        case .count: slice.count += keyspace.count(&scan, maxLooked: Self.sliceKeys)
        case .entries, .entriesAlone, .entriesWithValues: slice.entries = keyspace.nextSlice(&scan, of: content)
        }
        slice.isLast = scan.isFinished
        source = .version(keyspace, scan)
    }
}

extension Listing.Content {
    init(_ content: RangeQuery.Content) { self = content == .keysAlone ? .entriesAlone : .entriesWithValues }
}

extension FrozenKeyspace {
    func nextSlice(_ scan: inout KeyScan, of content: Listing.Content) -> [KeyEntry] {
        let (keys, bytes) = (Listing.sliceKeys, Listing.sliceBytes)
        var entries = entries(&scan, withValues: content == .entriesWithValues, maxKeys: keys, maxBytes: bytes, maxLooked: keys)
        if content == .entriesAlone { for place in entries.indices { entries[place].value = .data(Bytes()) } }
        return entries
    }
}
