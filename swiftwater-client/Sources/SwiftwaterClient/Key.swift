#if NIO
import SwiftwaterProtobuf

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// A key: 1 byte to 64 KiB, ordered by its bytes. A string stands for its UTF-8.
public struct Key: Sendable, Hashable, Comparable, ExpressibleByStringInterpolation, CustomStringConvertible {
    public let data: Data

    public init(_ bytes: some Sequence<UInt8>) { data = Data(bytes) }
    public init(_ text: String) { data = Data(text.utf8) }
    public init(stringLiteral text: String) { self.init(text) }
    init(data: Data) { self.data = data }

    public var description: String { String(decoding: data, as: UTF8.self) }

    public static func < (left: Key, right: Key) -> Bool {
        left.data.withUnsafeBytes { left in right.data.withUnsafeBytes { right in left.lexicographicallyPrecedes(right) } }
    }

    /// `Data` hashes only its first 80 bytes, which the keys under a long prefix share.
    public func hash(into hasher: inout Hasher) { data.withUnsafeBytes { hasher.combine(bytes: $0) } }

    /// The first key after all keys with this prefix; empty if there is none.
    var prefixEnd: Key {
        var bytes = Array(data)
        while bytes.last == .max { bytes.removeLast() }
        if !bytes.isEmpty { bytes[bytes.count - 1] += 1 }
        return Key(bytes)
    }
}

/// A ``Key`` or a string, or a type of yours that names a key.
public protocol KeyConvertible: Sendable {
    var asKey: Key { get }
}

extension Key: KeyConvertible {
    public var asKey: Key { self }
}

extension String: KeyConvertible {
    public var asKey: Key { Key(self) }
}

extension Substring: KeyConvertible {
    public var asKey: Key { Key(utf8) }
}

/// Keys that are adjacent in byte order. A string literal stands for that one key.
public enum KeyRange: Sendable, Hashable, ExpressibleByStringInterpolation {
    case key(Key)
    /// All keys with this prefix. In a read, the empty prefix selects the whole store or scope.
    case prefix(Key)
    /// The keys from the first bound up to, but without, the second. In a read, an empty bound is open.
    case span(Key, before: Key)

    public init(stringLiteral text: String) { self = .key(Key(text)) }

    @_disfavoredOverload
    public static func key(_ key: some KeyConvertible) -> Self { .key(key.asKey) }

    @_disfavoredOverload
    public static func prefix(_ prefix: some KeyConvertible) -> Self { .prefix(prefix.asKey) }

    @_disfavoredOverload
    public static func span(_ start: some KeyConvertible, before end: some KeyConvertible) -> Self { .span(start.asKey, before: end.asKey) }

    func contains(_ key: Key) -> Bool {
        switch self {
        case .key(let only): key == only
        case .prefix(let prefix): key.data.starts(with: prefix.data)
        case .span(let start, let end): start <= key && (end.data.isEmpty || key < end)
        }
    }
}

/// A message that names a key, a prefix or a span.
protocol KeySelecting {
    init()
    var key: Data { get set }
    var prefix: Data { get set }
    var span: ProtoKeySpan { get set }
}

extension KeySelecting {
    init(_ range: KeyRange, _ fill: (inout Self) -> Void = { _ in }) {
        self.init()
        switch range {
        case .key(let key): self.key = key.data
        case .prefix(let prefix): self.prefix = prefix.data
        case .span(let start, let end):
            span.start = start.data
            span.end = end.data
        }
        fill(&self)
    }
}

extension ProtoRangeRequest: KeySelecting {}
extension ProtoDeleteRangeRequest: KeySelecting {}
extension ProtoWatchRequest: KeySelecting {}
extension ProtoProgressRequest: KeySelecting {}
extension ProtoComparison: KeySelecting {}
#endif
