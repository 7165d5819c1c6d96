#if NIO
import SwiftwaterProtobuf

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The content of a key: bytes, or a list of strings. String and array literals make one.
public enum Value: Sendable, Hashable, ExpressibleByStringInterpolation, ExpressibleByArrayLiteral {
    case data(Data)
    case list([String])

    public init(_ text: String) { self = .data(Data(text.utf8)) }
    public init(stringLiteral text: String) { self.init(text) }
    public init(arrayLiteral items: String...) { self = .list(items) }

    /// The bytes as text; nil for a list, and for bytes that are not UTF-8.
    public var string: String? {
        guard case .data(let data) = self else { return nil }
        return String(validating: data, as: UTF8.self)
    }

    /// The items of a list; nil for bytes.
    public var items: [String]? {
        guard case .list(let items) = self else { return nil }
        return items
    }

    init(_ proto: ProtoValue) {
        if case .list(let list) = proto.kind { self = .list(list.items) } else { self = .data(proto.data) }
    }

    var proto: ProtoValue {
        switch self {
        case .data(let data): .with { $0.data = data }
        case .list(let items): .with { $0.list.items = items }
        }
    }
}
#endif
