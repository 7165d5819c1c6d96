#if NIO
import SwiftwaterProtobuf

/// A moment of the store. Each write that changes a key makes the next revision.
public typealias Revision = UInt64

/// An entry whose value is bytes or a list, as the client returns it.
public typealias Entry = TypedEntry<Value>
/// A listing whose values are bytes or lists.
public typealias Listing = TypedListing<Value>
/// A change whose values are bytes or lists.
public typealias Change = TypedChange<Value>

/// A key with its value and its revisions.
public struct TypedEntry<Content: Sendable>: Sendable, Hashable {
    /// Relative to the scope.
    public let key: Key
    /// The value as it is stored.
    public let storedValue: Value
    /// The revision that last changed the key.
    public let revision: Revision
    /// The revision that created the key.
    public let created: Revision
    /// The number of writes to the key, its creation included.
    public let version: UInt64
    /// The lease whose end deletes the key.
    public let lease: Lease?
    let namespace: Namespace<Content>

    /// Decodes the value. If that fails, the error has the reason ``SwiftwaterError/Reason/undecodable``, and names the key.
    @_disfavoredOverload
    public var value: Content { get throws { try namespace.decode(storedValue, of: key) } }

    init(_ key: Key, _ proto: some EntryFields, in namespace: Namespace<Content>) {
        self.key = key
        self.namespace = namespace
        storedValue = Value(proto.value)
        revision = proto.revision
        created = proto.created
        version = proto.version
        lease = proto.lease == 0 ? nil : Lease(id: proto.lease)
    }

    public static func == (left: Self, right: Self) -> Bool {
        let hasSameHistory = (left.revision, left.created, left.version) == (right.revision, right.created, right.version)
        return hasSameHistory && left.key == right.key && left.lease == right.lease && left.storedValue == right.storedValue
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(revision)
    }
}

extension TypedEntry where Content == Value {
    public var value: Value { storedValue }
}

/// The entries of a range at one revision.
public struct TypedListing<Content: Sendable>: Sendable, Hashable {
    /// In the order of their keys.
    public var entries: [TypedEntry<Content>]
    /// The revision that was read.
    public var revision: Revision
    /// Takes no part in equality: a restored store lists the same as its original.
    var cluster = ClusterID()

    public static func == (left: Self, right: Self) -> Bool { left.revision == right.revision && left.entries == right.entries }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(entries)
        hasher.combine(revision)
    }
}

/// The effect of one revision on one key.
public struct TypedChange<Content: Sendable>: Sendable, Hashable {
    /// Relative to the scope.
    public let key: Key
    public let revision: Revision
    /// The key after the change; nil when it was deleted.
    public let entry: TypedEntry<Content>?
    private let storedPrevious: Value?
    private let namespace: Namespace<Content>

    /// Decodes the value before the change, if there was one and the watch asked for it.
    @_disfavoredOverload
    public var previous: Content? { get throws { try storedPrevious.map { try namespace.decode($0, of: key) } } }

    init(_ proto: ProtoChange, in namespace: Namespace<Content>) {
        self.namespace = namespace
        key = namespace.relative(proto.key)
        revision = proto.revision
        entry = proto.type == .delete ? nil : TypedEntry(key, proto, in: namespace)
        storedPrevious = proto.hasPrevious ? Value(proto.previous) : nil
    }

    public static func == (left: Self, right: Self) -> Bool {
        left.key == right.key && left.revision == right.revision && left.entry == right.entry && left.storedPrevious == right.storedPrevious
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(revision)
    }
}

extension TypedChange where Content == Value {
    /// The value before the change, if there was one and the watch asked for it.
    public var previous: Value? { storedPrevious }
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
