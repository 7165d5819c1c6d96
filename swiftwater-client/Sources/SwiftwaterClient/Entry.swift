#if NIO
import SwiftwaterProtobuf

/// A moment of the store. Each write that changes a key makes the next revision.
public typealias Revision = UInt64

/// A key with its value and its revisions.
public struct Entry: Sendable, Hashable {
    public let key: Key
    public let value: Value
    /// The revision that last changed the key.
    public let revision: Revision
    /// The revision that created the key.
    public let created: Revision
    /// The number of writes to the key, its creation included.
    public let version: UInt64
    /// The lease whose end deletes the key.
    public let lease: Lease?

    init(_ key: Key, _ proto: some EntryFields) {
        self.key = key
        value = Value(proto.value)
        revision = proto.revision
        created = proto.created
        version = proto.version
        lease = proto.lease == 0 ? nil : Lease(id: proto.lease)
    }

    init(_ proto: ProtoKeyValue) { self.init(Key(proto.key), proto) }
}

/// The entries of a range at one revision.
public struct Listing: Sendable, Hashable {
    /// In the order of their keys.
    public var entries: [Entry]
    /// Watch from `revision + 1` to see every later change.
    public var revision: Revision
    /// Takes no part in equality: a restored store lists the same as its original.
    var cluster = ClusterID()

    public static func == (left: Listing, right: Listing) -> Bool { left.revision == right.revision && left.entries == right.entries }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(entries)
        hasher.combine(revision)
    }
}

/// The effect of one revision on one key.
public struct Change: Sendable, Hashable {
    public let key: Key
    public let revision: Revision
    /// The key after the change; nil when it was deleted.
    public let entry: Entry?
    /// The value before the change, if there was one and the watch asked for it.
    public let previous: Value?

    init(_ proto: ProtoChange) {
        key = Key(proto.key)
        revision = proto.revision
        entry = proto.type == .delete ? nil : Entry(key, proto)
        previous = proto.hasPrevious ? Value(proto.previous) : nil
    }
}

protocol EntryFields {
    var value: ProtoValue { get }
    var revision: UInt64 { get }
    var created: UInt64 { get }
    var version: UInt64 { get }
    var lease: UInt64 { get }
}

extension ProtoKeyValue: EntryFields {}
extension ProtoGetResponse: EntryFields {}
extension ProtoChange: EntryFields {}
#endif
