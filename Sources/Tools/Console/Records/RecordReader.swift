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

/// A problem with the content of an import file.
private struct MalformedInput: Error {
    var line: Int
    var problem: String
}

/// Reads the output of `swiftwater export`, of `get --prefix -w json` from us or from etcdctl, and of `consul kv export`.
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

    /// Room for the largest possible value, 15 MiB, in base64.
    private static let maxValueBytes = 32 << 20

    private var json: JSONReader
    private let each: (ImportRecord) throws -> Void
    private var count = 0
    private var withoutValue = 0
    private var withFlags = 0
    private var isPartial = false
    private var hasKeysOnlyListing = false

    private init(_ json: JSONReader, _ each: @escaping (ImportRecord) throws -> Void) {
        self.json = json
        self.each = each
    }

    /// Reads the whole file from its start, and returns what an import of it would lose.
    package static func read(_ file: ImportFile, _ each: @escaping (ImportRecord) throws(ToolError) -> Void) throws(ToolError) -> [String] {
        try file.rewind()
        var readFailure: ToolError?
        let json = JSONReader(maxTokenBytes: maxValueBytes) {
            do throws(ToolError) { if readFailure == nil { return Bytes(try file.nextChunk()) } } catch { readFailure = error }
            return Bytes()
        }
        let reader = RecordReader(json, each)
        do {
            while reader.json.peek() != nil { try reader.document() }
        } catch {
            guard let malformed = reader.located(error) else { throw error as? ToolError ?? ToolError("\(error)") }
            let location = ImportRecord.location(line: malformed.line, number: reader.count + 1)
            throw readFailure ?? ToolError("\(file.name), \(location): \(malformed.problem.abridged)", code: .damaged)
        }
        if let readFailure { throw readFailure }
        return reader.losses
    }

    /// Nil for an error that is not about the content.
    private func located(_ error: any Error) -> MalformedInput? {
        error as? MalformedInput ?? (error as? JSONText.Failure).map { malformed($0.what) }
    }

    private func malformed(_ problem: String) -> MalformedInput { MalformedInput(line: json.line, problem: problem) }

    /// `field` must consume the value.
    private func object(_ field: (String) throws -> Void) throws {
        try json.open("{")
        var names: [String] = []
        while let name = try json.nextName(after: names) {
            names.append(name)
            try field(name)
        }
    }

    /// `element` must consume one value.
    private func array(_ element: () throws -> Void) throws {
        try json.open("[")
        while try json.hasItem(before: "]") { try element() }
    }

    /// Whether a scalar differs from its default. Some tools quote 64-bit numbers.
    private func isSet() throws -> Bool {
        let text = try json.peek() == "\"" ? json.readString() : json.readLiteral()
        return !["0", "", "null", "false"].contains(text) && Double(text) != 0
    }

    private var losses: [String] {
        let isKeysOnly = hasKeysOnlyListing || count > 0 && withoutValue == count
        return [
            isPartial ? "the listing is incomplete: --limit cut it short" : nil,
            isKeysOnly ? "the listing has no values, as after get --keys-only, so its keys would be emptied" : nil,
            withFlags > 0 ? "Consul's flags cannot be imported, and are set on \(countedKeys(withFlags))" : nil,
        ].compactMap { $0 }
    }

    private func document() throws {
        if json.peek() == "[" { return try array { try record(nil) } }
        let line = json.line
        var fields = Fields(format: .native)
        var isListing = false
        var firstFieldLine: Int?
        do {
            try object { name in
                firstFieldLine = firstFieldLine ?? json.line
                guard ["header", "kvs", "entries", "keys", "more", "count"].contains(name) else { return try read(name, into: &fields) }
                isListing = true
                try readListing(name)
            }
        } catch {
            let isOneLine = !isListing && firstFieldLine ?? line == line
            guard isOneLine, let malformed = located(error), malformed.line > line else { throw error }
            // The parser only notices a truncated line on the following one.
            throw MalformedInput(line: line, problem: "incomplete record (\(malformed.problem))")
        }
        if !isListing || fields.key != nil { try finish(fields, line: line) }
    }

    private func readListing(_ name: String) throws {
        switch name {
        case "entries": try array { try record(.native) }
        case "keys":
            try array {
                hasKeysOnlyListing = true
                try finish(Fields(key: try bytes(), value: .data(Bytes())), line: json.line)
            }
        case "kvs":
            let before = (count: count, withoutValue: withoutValue)
            try array { try record(.etcd) }
            // A file may have several listings. Among those, a single key without a value is no sign of --keys-only.
            let listed = count - before.count
            if listed > 1, withoutValue - before.withoutValue == listed { hasKeysOnlyListing = true }
        case "more": if try isSet() { isPartial = true }
        default: try json.skipValue()
        }
    }

    private func record(_ format: Format?) throws {
        _ = json.peek()
        let line = json.line
        var fields = Fields(format: format)
        try object { try read($0, into: &fields) }
        try finish(fields, line: line)
    }

    private func read(_ name: String, into fields: inout Fields) throws {
        switch name {
        case "key": fields.key = try bytes()
        case "value":
            switch json.peek() {
            case "\"": fields.text = try json.readUTF8()
            case "{": fields.value = try value()
            case "[": fields.value = try list()
            case "n": _ = try json.readLiteral()
            default: throw json.expected(#"a string, {"data": …} or {"list": […]} as the value"#)
            }
        case "lease": fields.isLeased = try isSet()
        case "create_revision", "mod_revision":
            fields.format = .etcd
            _ = try isSet()
        case "flags":
            fields.format = .consul
            if try isSet() { withFlags += 1 }
        case "created", "modified", "revision", "version", "namespace", "partition": _ = try isSet()
        case "error": throw malformed("the export that wrote this file failed; export again")
        default: throw unknown(name, expected: #""key" and "value""#)
        }
    }

    private func unknown(_ name: String, expected: String) -> MalformedInput {
        malformed("unknown field \(Quoting.quoted(Bytes(utf8: name))); expected \(expected)")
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
        try object { name in
            switch name {
            case "data": values.append(.data(try bytes()))
            case "base64": values.append(.data(try decode(try json.readUTF8(), line: json.line)))
            case "list": values.append(try list())
            default: throw unknown(name, expected: #""data" or "list""#)
            }
        }
        guard values.count == 1 else { throw malformed(#"a value must have either "data" or "list""#) }
        return values[0]
    }

    private func list() throws -> Value {
        var items = ItemList()
        try array {
            items.append(try json.readUTF8())
            guard items.packed.count <= Self.maxValueBytes else {
                throw malformed("a list exceeds the limit of \(Self.maxValueBytes >> 20) MiB")
            }
        }
        return .list(items)
    }

    /// A string, or `{"base64": "…"}`.
    private func bytes() throws -> Bytes {
        guard json.peek() == "{" else { return try json.readUTF8() }
        var text: Bytes?
        try object { name in
            guard name == "base64" else { throw unknown(name, expected: #""base64""#) }
            text = try json.readUTF8()
        }
        guard let text else { throw malformed(#"missing field "base64""#) }
        return try decode(text, line: json.line)
    }

    private func decode(_ text: Bytes, line: Int) throws -> Bytes {
        guard let bytes = text.utf8String.flatMap({ Bytes(base64: $0, mustBeCanonical: false) }) else {
            throw MalformedInput(line: line, problem: "invalid base64")
        }
        return bytes
    }
}
