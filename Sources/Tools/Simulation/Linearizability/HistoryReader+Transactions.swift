import Base
import Keyspace

import enum Keyspace.Operation

extension LineReader {
    /// A list of operations, or an object with comparisons and two lists.
    static func transaction(_ argument: JSONText) throws(Failure) -> Transaction {
        if case .array = argument { return Transaction(try operations(argument)) }
        guard case .object(let members) = argument, members.count == 3, case .array(let comparisons) = try member("if", of: argument),
            !comparisons.isEmpty
        else { throw Failure(what: "a transaction's \"arg\" is an array of operations, or has \"if\", \"then\" and \"else\"") }
        var conditions: [Condition] = []
        for part in comparisons { conditions.append(try comparison(part).condition) }
        return Transaction(
            if: conditions, try operations(try member("then", of: argument)), otherwise: try operations(try member("else", of: argument)))
    }

    private static func operations(_ json: JSONText) throws(Failure) -> [Operation] {
        guard case .array(let parts) = json else { throw Failure(what: "operations of a transaction are an array") }
        var operations: [Operation] = []
        for part in parts {
            guard case .object(let members) = part, members.count == 3 else {
                throw Failure(what: "an operation of a transaction has \"op\", \"key\" and \"arg\"")
            }
            operations.append(try operation(part))
        }
        return operations
    }

    private static func comparison(_ json: JSONText) throws(Failure) -> Comparison {
        guard case .object(let members) = json, members.count == 2, let value = json["is"] ?? json["not"] else {
            throw Failure(what: "a comparison has \"key\", and \"is\" or \"not\"")
        }
        let key = try bytes(try member("key", of: json), "key")
        let held = try optional(value)
        return json["is"] != nil ? Comparison(key, holds: held) : Comparison(key, holdsOtherThan: held)
    }

    /// Of the second branch as `{"else":[…]}`.
    static func answer(to transaction: Transaction, _ out: JSONText) throws(Failure) -> (results: [OperationResult], succeeded: Bool) {
        var answers = out
        if !transaction.conditions.isEmpty, case .object(let members) = out, members.count == 1 { answers = try member("else", of: out) }
        let succeeded = if case .array = out { true } else { false }
        let operations = succeeded ? transaction.operations : transaction.otherwise
        guard case .array(let values) = answers, values.count == operations.count else {
            throw Failure(what: "\"out\" of a transaction is an array with an answer to each operation, or {\"else\":[…]}")
        }
        var results: [OperationResult] = []
        for (operation, value) in zip(operations, values) { results.append(try result(of: operation, value)) }
        return (results, succeeded)
    }
}
