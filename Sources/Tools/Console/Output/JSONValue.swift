import Base

/// What can stand in JSON as it is.
package protocol JSONValue {
    var json: JSONText { get }
}

extension JSONText: JSONValue {
    package var json: JSONText { self }

    /// An object with these members, in this order.
    package static func of(_ members: [(String, any JSONValue)]) -> JSONText { .object(members.map { ($0, $1.json) }) }
}

extension String: JSONValue { package var json: JSONText { .string(self) } }
extension Bool: JSONValue { package var json: JSONText { .bool(self) } }
extension Int: JSONValue { package var json: JSONText { .integer(Int64(self)) } }
extension Int64: JSONValue { package var json: JSONText { .integer(self) } }
extension UInt64: JSONValue { package var json: JSONText { .unsigned(self) } }
extension Double: JSONValue { package var json: JSONText { .number(self) } }
extension Term: JSONValue { package var json: JSONText { .unsigned(rawValue) } }
extension Index: JSONValue { package var json: JSONText { .unsigned(rawValue) } }
extension Optional: JSONValue where Wrapped: JSONValue { package var json: JSONText { map(\.json) ?? .null } }
extension Array: JSONValue where Element: JSONValue { package var json: JSONText { .array(map(\.json)) } }
