import Base
import EventLoop
import Keyspace
import Node
import Replica

/// One version of the store, handed out in slices as the client reads and the loop has time.
public final class Listing {
    public enum Content: Sendable { case names, entries, entriesWithValues, count }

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

    private static let sliceKeys = 2_000
    private static let sliceBytes = 128 << 10

    private let call: Call
    private let content: Content
    private let each: (Slice) -> Void
    private var keyspace: FrozenKeyspace?
    private var scan: KeyScan
    private var slice: Slice
    private var isScheduled = false

    init(_ call: Call, _ keyspace: FrozenKeyspace, _ scan: KeyScan, _ content: Content, age: LocalAge?, each: @escaping (Slice) -> Void) {
        (self.call, self.keyspace, self.scan, self.content, self.each) = (call, keyspace.narrowed(to: scan), scan, content, each)
        slice = Slice(revision: scan.revision == 0 ? keyspace.revision : scan.revision, age: age)
    }

    func begin() {
        call.exchange.countUnsent(keyspace?.ownBytes ?? 0)
        call.store.pinned.add(listing: call, written: call.store.engine.node.replica.bytesWritten)
        // After a slow reader this may be the last holder of every key.
        call.whenEnded { [self] in if let keyspace = keyspace.take() { call.store.loop.letGo(of: keyspace) } }
        call.exchange.onWritable = { self.schedule() }
        schedule()
    }

    private func schedule() {
        guard !slice.isLast, !isScheduled, !call.isClosed, call.exchange.isWritable else { return }
        isScheduled = true
        if call.exchange.hasRoom { call.postpone(step) } else { call.exchange.whenRoom { [self] in call.postpone(step) } }
    }

    private func step() {
        isScheduled = false
        defer { schedule() }
        guard let keyspace, !call.isClosed, call.exchange.hasRoom else { return }
        let (keys, bytes) = (Self.sliceKeys, Self.sliceBytes)
        switch content {
        case .names: slice.names = keyspace.keys(&scan, maxKeys: keys, maxBytes: bytes, maxLooked: keys)
        case .count: slice.count += keyspace.count(&scan, maxLooked: keys)
        case .entries, .entriesWithValues:
            slice.entries = keyspace.entries(&scan, withValues: content != .entries, maxKeys: keys, maxBytes: bytes, maxLooked: keys)
        }
        slice.isLast = scan.isFinished
        guard slice.isLast || !slice.isEmpty || slice.isFirst && content != .count else { return }
        each(slice)
        (slice.names, slice.entries, slice.isFirst) = ([], [], false)
    }
}
