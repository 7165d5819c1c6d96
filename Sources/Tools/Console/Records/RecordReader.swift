import Base
import Keyspace

/// One key of an import file.
package struct ImportRecord: Sendable {
    package var key: Bytes
    package var value: Value
    package var isLeased: Bool
    /// Counted from 1. It identifies the record when the whole file is on one line.
    package var number: Int
    package var line: Int

    package var size: Int { key.count + value.size }
    package var location: String { Self.location(line: line, number: number) }

    static func location(line: Int, number: Int) -> String { "line \(line)" + (line == number ? "" : " (record \(number))") }
}

/// Reads the output of `swiftwater export`, `etcdctl get -w json` and `consul kv export`.
///
/// A record's fields identify its format. Whether a string is base64 is never guessed from its content.
package final class RecordReader {
    private enum Format { case native, etcd, consul }

    private struct Fields {
        /// Nil in a top-level array, until a field identifies the format.
        var format: Format?
        var key: Bytes?
        var value: Value?
        /// A value given as a bare string, whose encoding depends on the format.
        var text: Bytes?
        var isLeased = false
    }

    private let json: JSONScanner
    private let each: (ImportRecord) throws -> Void
    private var count = 0
    private var withoutValue = 0
    private var withFlags = 0
    private var isPartial = false
    private var hasKeysOnlyListing = false

    private init(_ file: ImportFile, _ each: @escaping (ImportRecord) throws -> Void) {
        (json, self.each) = (JSONScanner(file), each)
    }

    /// Reads the whole file from its start, and returns what an import of it would lose.
    package static func read(_ file: ImportFile, _ each: @escaping (ImportRecord) throws(Failure) -> Void) throws(Failure) -> [String] {
        try file.rewind()
        let reader = RecordReader(file, each)
        do {
            while try reader.json.hasDocument() { try reader.document() }
        } catch let error as MalformedInput {
            let location = ImportRecord.location(line: error.line, number: reader.count + 1)
            throw Failure("\(file.name), \(location): \(error.problem.abridged)", code: .damaged)
        } catch {
            throw error as? Failure ?? Failure("\(error)")
        }
        return reader.losses
    }

    private var losses: [String] {
        let isKeysOnly = hasKeysOnlyListing || count > 0 && withoutValue == count
        return [
            isPartial ? "the listing is incomplete: etcdctl was run with --limit" : nil,
            isKeysOnly ? "the listing has no values, as after etcdctl get --keys-only, so its keys would be emptied" : nil,
            withFlags > 0 ? "Consul's flags cannot be imported, and are set on \(countedKeys(withFlags))" : nil,
        ].compactMap { $0 }
    }

    private func document() throws {
        if try json.peek() == "[" { return try json.array { try record(nil) } }
        let line = json.line
        var fields = Fields(format: .native)
        var isEtcdResponse = false
        var firstFieldLine: Int?
        do {
            try json.object { name in
                firstFieldLine = firstFieldLine ?? json.line
                guard ["header", "kvs", "more", "count"].contains(name) else { return try read(name, into: &fields) }
                isEtcdResponse = true
                try readEtcdResponse(name)
            }
        } catch let error as MalformedInput where error.line > line && !isEtcdResponse && firstFieldLine ?? line == line {
            // The parser only notices a truncated line on the following one.
            throw MalformedInput(line: line, problem: "incomplete record (\(error.problem))")
        }
        if !isEtcdResponse || fields.key != nil { try finish(fields, line: line) }
    }

    private func readEtcdResponse(_ name: String) throws {
        switch name {
        case "header": try json.object { _ in _ = try json.literal() }
        case "kvs":
            let before = (count: count, withoutValue: withoutValue)
            try json.array { try record(.etcd) }
            // A file may have several listings. Among those, a single key without a value is no sign of --keys-only.
            let listed = count - before.count
            if listed > 1, withoutValue - before.withoutValue == listed { hasKeysOnlyListing = true }
        case "more": if try json.literal() == "true" { isPartial = true }
        default: _ = try json.literal()
        }
    }

    private func record(_ format: Format?) throws {
        _ = try json.peek()
        let line = json.line
        var fields = Fields(format: format)
        try json.object { try read($0, into: &fields) }
        try finish(fields, line: line)
    }

    private func read(_ name: String, into fields: inout Fields) throws {
        switch name {
        case "key": fields.key = try bytes()
        case "value":
            switch try json.peek() {
            case "\"": fields.text = try json.string()
            case "{": fields.value = try value()
            case "[": fields.value = try list()
            case "n": _ = try json.literal()
            default: throw try json.expected(#"a string, {"data": …} or {"list": […]} as the value"#)
            }
        case "lease": fields.isLeased = !["0", "", "null"].contains(try json.literal())
        case "create_revision", "mod_revision":
            fields.format = .etcd
            _ = try json.literal()
        case "flags":
            fields.format = .consul
            if try json.literal() != "0" { withFlags += 1 }
        case "created", "modified", "revision", "version", "namespace", "partition": _ = try json.literal()
        case "error": throw json.malformed("the export that wrote this file failed; export again")
        default: throw unknown(name, expected: #""key" and "value""#)
        }
    }

    private func unknown(_ name: String, expected: String) -> MalformedInput {
        json.malformed("unknown field \(Quoting.quoted(Bytes(utf8: name))); expected \(expected)")
    }

    private func finish(_ fields: Fields, line: Int) throws {
        func malformed(_ problem: String) -> MalformedInput { MalformedInput(line: line, problem: problem) }
        guard var key = fields.key else { throw malformed(#"missing field "key""#) }
        if fields.format == .etcd { key = try decode(key, line: line) }
        guard !key.isEmpty else { throw malformed("the key is empty") }
        guard key.count <= Limits().keySize else { throw malformed("the key is \(key.count) bytes long; the limit is \(Limits().keySize)") }
        let value: Value
        switch (fields.value, fields.text, fields.format) {
        case (let given?, _, _): value = given
        case (_, let text?, .native): value = .data(text)
        case (_, _?, nil): throw malformed(#"ambiguous value; write {"data": …} for text, or add "flags": 0 for Consul's base64"#)
        case (_, let text?, _): value = .data(try decode(text, line: line))
        case (_, nil, .etcd), (_, nil, .consul):
            // Both tools may omit an empty value.
            value = .data(Bytes())
            if fields.format == .etcd { withoutValue += 1 }
        default: throw malformed(#"missing field "value""#)
        }
        count += 1
        try each(ImportRecord(key: key, value: value, isLeased: fields.isLeased, number: count, line: line))
    }

    private func value() throws -> Value {
        var values: [Value] = []
        try json.object { name in
            switch name {
            case "data": values.append(.data(try bytes()))
            case "base64": values.append(.data(try decode(try json.string(), line: json.line)))
            case "list": values.append(try list())
            default: throw unknown(name, expected: #""data" or "list""#)
            }
        }
        guard values.count == 1 else { throw json.malformed(#"a value must have either "data" or "list""#) }
        return values[0]
    }

    private func list() throws -> Value {
        var items = ItemList()
        try json.array {
            items.append(try json.string())
            guard items.packed.count <= JSONScanner.maxStringBytes else {
                throw json.malformed("a list exceeds the limit of \(JSONScanner.maxStringBytes >> 20) MiB")
            }
        }
        return .list(items)
    }

    /// A string, or `{"base64": "…"}`.
    private func bytes() throws -> Bytes {
        guard try json.peek() == "{" else { return try json.string() }
        var text: Bytes?
        try json.object { name in
            guard name == "base64" else { throw unknown(name, expected: #""base64""#) }
            text = try json.string()
        }
        guard let text else { throw json.malformed(#"missing field "base64""#) }
        return try decode(text, line: json.line)
    }

    private func decode(_ text: Bytes, line: Int) throws -> Bytes {
        guard let bytes = text.utf8String.flatMap({ Bytes(base64: $0, mustBeCanonical: false) }) else {
            throw MalformedInput(line: line, problem: "invalid base64")
        }
        return bytes
    }
}
