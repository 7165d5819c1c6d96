import Base

/// Keys that stand together in byte order.
public enum KeyRange: Hashable, Sendable {
    case key(Bytes)
    /// From `from` on, and before `before`; nil: to the last key.
    case span(from: Bytes, before: Bytes?)

    /// The keys that begin with `prefix`.
    public static func prefix(_ prefix: Bytes) -> KeyRange {
        // The next prefix of the same length: the last byte that can grow does, and what follows it goes.
        guard let last = (0..<prefix.count).last(where: { prefix[$0] < .max }) else {
            return .span(from: prefix, before: nil)
        }
        let end = Bytes(capacity: last + 1) { target in
            prefix.withUnsafeBytes { target.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[...last])) }
            target[last] += 1
            return last + 1
        }
        return .span(from: prefix, before: end)
    }

    /// The key of a range that is one key.
    public var only: Bytes? { if case .key(let key) = self { key } else { nil } }

    /// The first key and the first behind the last; nil: there is none behind it.
    public var bounds: (start: Bytes, end: Bytes?) {
        switch self {
        // Nothing stands between a key and the same with a zero behind it.
        case .key(let key): (key, key.appending(Bytes([0])))
        case .span(let from, let before): (from, before)
        }
    }

    public func contains(_ key: Bytes) -> Bool { key.withUnsafeBytes { contains($0) } }

    public func contains(_ key: UnsafeRawBufferPointer) -> Bool {
        func order(_ other: Bytes) -> Int { other.withUnsafeBytes { Bytes.order(key, $0) } }
        return switch self {
        case .key(let only): order(only) == 0
        case .span(let from, _): order(from) >= 0 && !isOver(at: key)
        }
    }

    /// Whether a key, which stands at its beginning or behind that, stands behind its end.
    func isOver(at key: UnsafeRawBufferPointer) -> Bool {
        switch self {
        case .key(let only): only.withUnsafeBytes { Bytes.order(key, $0) } > 0
        case .span(_, let before): before.map { before in before.withUnsafeBytes { Bytes.order(key, $0) } >= 0 } ?? false
        }
    }
}
