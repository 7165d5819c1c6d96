import Base
import Keyspace

/// A response body that is not text yet. It shares the store's bytes, and its arrays make their items on demand.
enum JSONOutput: Sendable {
    /// A number, a boolean or null.
    case literal(String)
    /// Valid UTF-8.
    case string(Bytes)
    case base64(Bytes)
    case array(@Sendable () -> AnyIterator<JSONOutput>)
    /// An array of strings. A list may have a million, so it has a faster path.
    case list(ItemList)
    /// An array of keys with all that is known of them. A page has up to 10,000, so this has a faster path too.
    case entries([KeyEntry], withValues: Bool)
    case object(JSONObject)

    static func each<Items: Sequence & Sendable>(_ items: Items, _ item: @escaping @Sendable (Items.Element) -> some JSONWritable) -> Self {
        .array { AnyIterator(items.lazy.map { item($0).json }.makeIterator()) }
    }

    /// The whole text, for a value that is known to be short.
    var text: Bytes {
        var stream = JSONStream(self)
        return stream.next(upTo: .max)
    }

    /// Takes as long as writing the text, but keeps none of it.
    var length: Int {
        var (stream, length) = (JSONStream(self), 0)
        while !stream.isFinished { length += stream.next(upTo: 64 << 10).count }
        return length
    }
}

/// The members of an object, written in the order of their names. A nil value is left out.
struct JSONObject: ExpressibleByDictionaryLiteral, Sendable {
    private(set) var members: [(name: String, value: JSONOutput)] = []

    init(dictionaryLiteral members: (String, (any JSONWritable)?)...) {
        self.members = members.compactMap { name, value in value.map { (name, $0.json) } }
    }

    /// The right side wins where both have a name.
    static func + (left: Self, right: Self) -> Self {
        var sum = right
        sum.members += left.members.filter { member in !right.members.contains { $0.name == member.name } }
        return sum
    }

    static func += (left: inout Self, right: Self) { left = left + right }
}

protocol JSONWritable: Sendable {
    var json: JSONOutput { get }
}

extension JSONWritable where Self: BinaryInteger { var json: JSONOutput { .literal(description) } }
extension Int: JSONWritable {}
extension Int64: JSONWritable {}
extension UInt32: JSONWritable {}
extension UInt64: JSONWritable {}
extension Index: JSONWritable { var json: JSONOutput { rawValue.json } }
extension Term: JSONWritable { var json: JSONOutput { rawValue.json } }
extension Bool: JSONWritable { var json: JSONOutput { .literal(description) } }
extension String: JSONWritable { var json: JSONOutput { .string(Bytes(utf8: self)) } }
extension JSONOutput: JSONWritable { var json: JSONOutput { self } }
extension JSONObject: JSONWritable { var json: JSONOutput { .object(self) } }
extension Array: JSONWritable where Element: JSONWritable { var json: JSONOutput { .each(self) { $0 } } }

extension Bytes: JSONWritable {
    /// A string when the bytes are UTF-8, and `{"base64": "…"}` otherwise.
    var json: JSONOutput { isValidUTF8 ? .string(self) : .object(["base64": JSONOutput.base64(self)]) }
}
