public import Base

/// All that is known of one key.
public struct KeyEntry: Hashable, Sendable {
    @usableFromInline enum Stored: Hashable, Sendable {
        case whole(Value)
        case deferred(DeferredValue)
    }

    public var key: Bytes
    @usableFromInline var stored: Stored
    /// The revision that created it.
    public var created: UInt64
    /// The revision that last changed it.
    public var modified: UInt64
    /// How many operations have written it since it was created, that one included.
    public var version: UInt64
    /// The lease that it is attached to; 0: none.
    public var lease: UInt64

    public init(key: Bytes, value: Value, created: UInt64, modified: UInt64, version: UInt64, lease: UInt64 = 0) {
        self.key = key
        stored = .whole(value)
        self.created = created
        self.modified = modified
        self.version = version
        self.lease = lease
    }

    init(_ record: Record) {
        key = record.key
        stored = .whole(record.value)
        created = record.created
        modified = record.modified
        version = record.version
        lease = record.lease
    }

    /// An entry from the history needs `rebuild` first.
    @inlinable public var value: Value {
        get {
            guard case .whole(let value) = stored else { preconditionFailure("an old value was read before it was rebuilt") }
            return value
        }
        set { stored = .whole(newValue) }
    }

    /// `Value.size` of the value, rebuilt or not.
    @inlinable public var valueSize: Int {
        switch stored {
        case .whole(let value): value.size
        case .deferred(let value): value.size
        }
    }

    /// Only data is ever deferred.
    @inlinable public var isList: Bool { if case .whole(.list) = stored { true } else { false } }

    var deferred: DeferredValue? { if case .deferred(let value) = stored { value } else { nil } }

    /// Makes the value readable. Returns the bytes that this wrote, for `RebuildMeter.charge`.
    public mutating func rebuild() -> Int {
        guard let deferred else { return 0 }
        value = .data(deferred.data())
        return deferred.cost
    }
}

extension [KeyEntry] {
    /// See `KeyEntry.rebuild`.
    public mutating func rebuild() -> Int { indices.reduce(0) { $0 + self[$1].rebuild() } }

    /// The memory that `rebuild` adds.
    public var deferredBytes: Int { indices.reduce(0) { $0 + (self[$1].deferred?.size ?? 0) } }
}
