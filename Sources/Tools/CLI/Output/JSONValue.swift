import Base

/// What can stand in JSON as it is.
protocol JSONValue {
    var json: JSONText { get }
}

extension JSONText: JSONValue {
    var json: JSONText { self }

    /// An object with these members, in this order.
    static func of(_ members: [(String, any JSONValue)]) -> JSONText { .object(members.map { ($0, $1.json) }) }
}

extension String: JSONValue { var json: JSONText { .string(self) } }
extension Bool: JSONValue { var json: JSONText { .bool(self) } }
extension Int: JSONValue { var json: JSONText { .integer(Int64(self)) } }
extension UInt64: JSONValue { var json: JSONText { .unsigned(self) } }
extension Double: JSONValue { var json: JSONText { .number(self) } }
extension Term: JSONValue { var json: JSONText { .unsigned(rawValue) } }
extension Index: JSONValue { var json: JSONText { .unsigned(rawValue) } }
extension Optional: JSONValue where Wrapped: JSONValue { var json: JSONText { map(\.json) ?? .null } }
extension Array: JSONValue where Element: JSONValue { var json: JSONText { .array(map(\.json)) } }
