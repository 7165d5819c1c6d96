import Base
import Keyspace

// `{"compare": [{"key": "a", "relation": "EQUAL", "modified": 7}], "operations": [{"set": {…}}], "otherwise": [{"get": {…}}]}`.

extension Fields {
    func transaction(depth: Int) throws -> Transaction {
        guard depth < Transaction.maxDepth else {
            throw fail("transactions nest at most \(Transaction.maxDepth) deep")
        }
        func operations(_ name: String) throws -> [Operation] {
            try find(name) { try $0.items { try Operation(step: $0, depth: depth + 1) } } ?? []
        }
        let transaction = Transaction(
            if: try find("compare", as: [JSONComparison].self)?.map(\.condition) ?? [], try operations("operations"),
            otherwise: try operations("otherwise"))
        guard !transaction.operations.isEmpty || !transaction.conditions.isEmpty else {
            throw fail("operations", "at least one operation, or a comparison")
        }
        return transaction
    }
}

extension Operation {
    fileprivate init(step json: JSONText, depth: Int) throws {
        if case .object(let members) = json, members.count == 1, members[0].0 == "range" {
            self = try BadRequest.within("range") { .range(try JSONRange(step: members[0].1).query) }
            return
        }
        guard case .object(let members) = json, members.count == 1, let name = OperationName(rawValue: members[0].0) else {
            throw BadRequest(value: ": an operation must be an object with one field, named after the operation")
        }
        self = try BadRequest.within(name.rawValue) { try name.decode(members[0].1, depth: depth).operation }
    }
}

private struct JSONComparison: JSONReadable {
    var condition: Condition

    private static let targets = ["value", "version", "created", "modified", "lease"]

    init(json: JSONText) throws {
        let fields = try Fields(json, Fields.rangeNames + ["relation"] + Self.targets)
        let keys = try fields.requiredRange(of: "a comparison")
        let found = Self.targets.filter(fields.has)
        guard found.count == 1 else {
            throw fields.fail("a comparison must have one of 'value', 'version', 'created', 'modified' and 'lease'")
        }
        let relation = try fields.relation()
        let target: Condition.Target
        switch found[0] {
        case "value":
            let value = try fields.get("value", as: Value.self)
            if case .list = value, relation == .greater || relation == .less {
                throw fields.fail("relation", "lists can only be compared with EQUAL or NOT_EQUAL")
            }
            target = .value(value)
        case "version": target = .version(try fields.get("version"))
        case "created": target = .created(try fields.get("created"))
        case "modified": target = .modified(try fields.get("modified"))
        default: target = .lease(try fields.get("lease"))
        }
        condition = Condition(keys, relation, target)
    }
}

private struct JSONSpan: JSONReadable {
    var range: KeyRange

    init(json: JSONText) throws {
        let fields = try Fields(json, ["start", "end"])
        let before = try fields.find("end", as: Bytes.self)
        range = .span(from: try fields.find("start") ?? Bytes(), before: before?.isEmpty == true ? nil : before)
    }
}

extension Fields {
    fileprivate func relation() throws -> Condition.Relation {
        guard let name = try find("relation", as: String.self) else { return .equal }
        guard let known = Condition.Relation.allCases.first(where: { $0.name == name }) else {
            throw fail("relation", "EQUAL, GREATER, LESS or NOT_EQUAL")
        }
        return known
    }

    static let rangeNames = ["key", "prefix", "span"]

    func requiredRange(of subject: String) throws -> KeyRange {
        guard Self.rangeNames.count(where: has) == 1 else { throw fail("\(subject) must have one of 'key', 'prefix' and 'span'") }
        return try range()
    }

    func range() throws -> KeyRange {
        if let span = try find("span", as: JSONSpan.self) { return span.range }
        if let prefix = try find("prefix", as: Bytes.self) { return .prefix(prefix) }
        return .key(try key())
    }
}

extension Condition.Relation {
    /// As in kv.proto.
    var name: String {
        switch self {
        case .equal: "EQUAL"
        case .greater: "GREATER"
        case .less: "LESS"
        case .notEqual: "NOT_EQUAL"
        }
    }
}
