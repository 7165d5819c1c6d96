import Base
import EventLoop
import Keyspace
import Node
import Replica

/// One version of the store, handed out in slices as the client reads and the loop has time.
///
/// It holds only the keys that are still to be sent, so it needs no history, and writes to other keys cost it nothing.
public final class Listing {
    /// `entries` tell only the size of each value (`KeyEntry.valueSize`), and `entriesAlone` have empty values.
    public enum Content: Sendable { case names, entries, entriesAlone, entriesWithValues, count }

    /// Holds what `Content` asks for. The first slice may be empty, and so may the last. A count has one slice.
    public struct Slice {
        public var names: [Bytes] = []
        public var entries: [KeyEntry] = []
        public var count = 0
        /// Memory that the entries hold beside the store's, for old values.
        public var rebuiltBytes = 0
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
        if case .found(let found, _, _) = source { call.exchange.countUnsent(found.heldBytes) }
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
        guard let (next, rest) = nextSlice() else { return }
        guard isSmall(next) || call.store.pacer.admitsPart(on: call) else {
            isScheduled = true
            return call.store.pacer.wait(for: call) { [self] in call.postpone(step) }
        }
        slice = next
        source = rest
        guard slice.isLast || !slice.isEmpty || slice.isFirst && content != .count else { return }
        if content == .entriesWithValues {
            slice.rebuiltBytes = slice.entries.deferredBytes
            if slice.rebuiltBytes > 0 { rest.rebuilds.charge(slice.entries.rebuild()) }
        }
        call.record.note(slice)
        each(slice)
        slice.names = []
        slice.entries = []
        slice.isFirst = false
    }

    /// Whether the slice may be sent without waiting for room in the member.
    private func isSmall(_ slice: Slice) -> Bool {
        guard slice.isLast else { return slice.isEmpty }
        let withValues = content == .entriesWithValues
        let entryBytes = slice.entries.reduce(0) { $0 + $1.key.count + (withValues ? $1.valueSize : 0) }
        return slice.names.reduce(entryBytes) { $0 + $1.count } <= ResponsePacer.smallResponseBytes
    }

    /// The next slice, whose old values are not rebuilt, and the source of the slices after it.
    private func nextSlice() -> (slice: Slice, rest: RangeSource)? {
        var next = slice
        switch source {
        case .version(let keyspace, var scan):
            switch content {
            case .names: next.names = keyspace.keys(&scan, maxKeys: Self.sliceKeys, maxBytes: Self.sliceBytes, maxLooked: Self.sliceKeys)
            case .count: next.count += keyspace.count(&scan, maxLooked: Self.sliceKeys)
            case .entries, .entriesAlone, .entriesWithValues: next.entries = keyspace.nextSlice(&scan, of: content)
            }
            next.isLast = scan.isFinished
            return (next, .version(keyspace, scan))
        case .found(let found, let rebuilds, var taken):
            next.entries = Array(found.next(Self.sliceBytes, after: &taken))
            next.isLast = taken == found.page.entries.count
            return (next, .found(found, rebuilds, taken: taken))
        case nil: return nil
        }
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
