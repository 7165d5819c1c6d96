#if NIO
/// The calls of a ``Swiftwater`` client and of its scopes.
///
/// A key may be a ``Key`` or a `String`. `Content` is the type of the values: ``Value`` for the client itself.
public protocol KeyValueStore<Content>: Sendable {
    associatedtype Content: Sendable

    /// The scope that carries out the calls. A client's scope is the whole store.
    var asScope: Scope<Content> { get }
}

/// The keys under a prefix, with values of one type. No call reaches beyond the prefix, and the keys in results are relative to it.
///
/// A scope is cheap, and shares its client's connections.
public struct Scope<Content: Sendable>: KeyValueStore {
    let transport: Transport
    let namespace: Namespace<Content>
    let timeout: Duration

    public var asScope: Self { self }
}

extension KeyValueStore {
    var transport: Transport { asScope.transport }
    var namespace: Namespace<Content> { asScope.namespace }
    var timeout: Duration { asScope.timeout }

    func retry() -> Retry { transport.retry(within: timeout) }

    /// Returns the scope of a prefix, with the same type of values. Throws for the empty prefix.
    public func scope(_ prefix: some KeyConvertible) throws -> Scope<Content> { try scope(prefix, values: namespace.coding) }

    /// Returns the scope of a prefix, whose values are `.bytes`, `.text` or `.json(SomeType.self)`. Throws for the empty prefix.
    public func scope<Other>(_ prefix: some KeyConvertible, values: ValueCoding<Other>) throws -> Scope<Other> {
        let prefix = prefix.asKey
        guard !prefix.data.isEmpty else { throw SwiftwaterError(.invalidArgument, "the scope's prefix is empty; use the client itself") }
        return Scope(transport: transport, namespace: Namespace(prefix: namespace.join(prefix), coding: values), timeout: timeout)
    }

    /// Returns the same keys and values, with another ``Swiftwater/Options/timeout`` for each call.
    public func with(timeout: Duration) throws -> Scope<Content> {
        guard timeout > .zero else { throw SwiftwaterError(.invalidArgument, "timeouts must be positive") }
        return Scope(transport: transport, namespace: namespace, timeout: timeout.clamped)
    }
}
#endif
