#if NIO
#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The conversion between a scope's values and the stored ones.
public struct ValueCoding<Content: Sendable>: Sendable {
    let encode: @Sendable (Content) throws -> Value
    let decode: @Sendable (Value) throws -> Content

    /// A format of your own.
    public init(encode: @escaping @Sendable (Content) throws -> Value, decode: @escaping @Sendable (Value) throws -> Content) {
        self.encode = encode
        self.decode = decode
    }
}

extension ValueCoding where Content == Value {
    /// Bytes or lists, as they are stored.
    public static var stored: Self { Self(encode: { $0 }, decode: { $0 }) }
}

extension ValueCoding where Content == Data {
    public static var bytes: Self { Self(encode: { .data($0) }, decode: { try $0.bytes }) }
}

extension ValueCoding where Content == String {
    /// UTF-8.
    public static var text: Self {
        Self(encode: { Value($0) }) { value in
            guard let text = String(validating: try value.bytes, as: UTF8.self) else { throw Mismatch(description: "it is not UTF-8") }
            return text
        }
    }
}

extension ValueCoding where Content: Codable {
    /// JSON. The default encoder sorts keys, so that a ``TypedCondition`` finds equal values equal.
    public static func json(_ type: Content.Type, encoder: JSONEncoder? = nil, decoder: JSONDecoder = JSONDecoder()) -> Self {
        let sorting = JSONEncoder()
        sorting.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let encoder = encoder ?? sorting
        return Self(encode: { .data(try encoder.encode($0)) }, decode: { try decoder.decode(Content.self, from: $0.bytes) })
    }
}

private struct Mismatch: Error, CustomStringConvertible {
    let description: String
}

extension Value {
    fileprivate var bytes: Data {
        get throws {
            guard case .data(let data) = self else { throw Mismatch(description: "it is a list") }
            return data
        }
    }
}
#endif
