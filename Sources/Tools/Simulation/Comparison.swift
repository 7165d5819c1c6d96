import Base
import Keyspace

/// A comparison as histories say it: a key held this value, or another one. Revisions are not compared: a history does not always
/// know them.
struct Comparison {
    var key: Bytes
    /// Nil stands for a missing key.
    var value: Value?
    /// The key must hold another value. A missing key does not.
    var isOther = false

    init(_ key: Bytes, holds value: Value?) { (self.key, self.value) = (key, value) }
    init(_ key: Bytes, holdsOtherThan value: Value?) { (self.key, self.value, isOther) = (key, value, true) }

    init(_ condition: Condition) {
        guard case .key(let key) = condition.keys else { preconditionFailure("no client here compares many keys at a time") }
        switch (condition.relation, condition.target) {
        case (.equal, .value(let value)): self.init(key, holds: value)
        case (.notEqual, .value(let value)): self.init(key, holdsOtherThan: value)
        case (.equal, .created(0)): self.init(key, holds: nil)
        case (.notEqual, .created(0)): self.init(key, holdsOtherThan: nil)
        default: preconditionFailure("no client here compares more than a value and whether a key exists")
        }
    }

    var condition: Condition { Condition(.key(key), isOther ? .notEqual : .equal, value.map { .value($0) } ?? .created(0)) }
}
