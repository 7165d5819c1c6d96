import CYAML
import Files
import Glibc

/// Reads the keys of a YAML file with libyaml. JSON is YAML, too.
enum SettingsFile {
    struct Entry: Equatable {
        var key: String
        var line: Int
        var value: Value
    }

    /// Scalars stay text: `name: 007` and `name: no` are names.
    enum Value: Equatable {
        case nothing
        case text(String)
        case list([String])
        case mapping([Entry])
        case nested
    }

    static func documents(at path: String) throws(SettingsFailure) -> [[Entry]] {
        let text: [UInt8]
        do { text = try File.text(at: path, limit: 16 << 20) } catch { throw SettingsFailure(lines: ["\(path): \(error)"]) }
        // A failed template or a full disk leaves such a file, and the defaults would found a new store.
        guard text.contains(where: { isspace(Int32($0)) == 0 }) else {
            throw SettingsFailure(lines: ["\(path) is empty: restore its settings. To run with the defaults, put a comment in it"])
        }
        return try text.withUnsafeBufferPointer { (text) throws(SettingsFailure) in try documents(in: text, path) }
    }

    private static func documents(in text: UnsafeBufferPointer<UInt8>, _ path: String) throws(SettingsFailure) -> [[Entry]] {
        // A parser holds its own address, so it must not move.
        let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
        defer { parser.deallocate() }
        yaml_parser_initialize(parser)
        defer { yaml_parser_delete(parser) }
        yaml_parser_set_input_string(parser, text.baseAddress, text.count)
        var documents: [[Entry]] = []
        while let entries = try nextDocument(parser, text, path) { documents += entries.isEmpty ? [] : [entries] }
        return documents
    }

    /// Nil at the end of the file.
    private static func nextDocument(
        _ parser: UnsafeMutablePointer<yaml_parser_t>, _ text: UnsafeBufferPointer<UInt8>, _ path: String
    ) throws(SettingsFailure) -> [Entry]? {
        var document = yaml_document_t()
        guard yaml_parser_load(parser, &document) == 1 else {
            throw SettingsFailure(lines: ["\(path):\(problem(of: parser.pointee, text))"])
        }
        defer { yaml_document_delete(&document) }
        guard let root = yaml_document_get_root_node(&document)?.pointee else { return nil }
        if root.isNull { return [] }
        guard root.type == YAML_MAPPING_NODE else {
            throw SettingsFailure(lines: ["\(path):\(root.start_mark.line + 1): expected keys with values, such as `name: n1`"])
        }
        func node(_ number: Int32) -> yaml_node_t { yaml_document_get_node(&document, number).pointee }
        return entries(of: root, depth: 3, node)
    }

    /// Begins with the line's number.
    private static func problem(of parser: yaml_parser_t, _ text: UnsafeBufferPointer<UInt8>) -> String {
        let problem = [parser.problem, parser.context].compactMap { $0.map { String(cString: $0) } }.joined(separator: " ")
        guard parser.error != YAML_READER_ERROR else {
            return "\(1 + text.prefix(parser.problem_offset).count { $0 == 10 }): \(problem); save the file as plain UTF-8 text"
        }
        let mark = parser.problem_mark
        let lines = String(decoding: text, as: UTF8.self).split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        let odd = lines.prefix(mark.line + 1).lastIndex {
            $0.contains(":\u{a0}") || $0.prefix(while: \.isWhitespace).contains { $0 != " " }
        }
        let hint = odd.map { "; line \($0 + 1) has a tab or a no-break space where YAML needs spaces" } ?? ""
        return "\(mark.line + 1):\(mark.column + 1): \(problem)\(hint)"
    }

    /// Mappings below `depth` further levels are not read: an alias can make a mapping contain itself.
    private static func entries(of mapping: yaml_node_t, depth: Int, _ node: (Int32) -> yaml_node_t) -> [Entry] {
        (mapping.data.mapping.pairs.start..<mapping.data.mapping.pairs.top).map { pair in
            let (key, child) = (node(pair.pointee.key), node(pair.pointee.value))
            let isRead = child.type == YAML_MAPPING_NODE && depth > 0
            let value = isRead ? .mapping(entries(of: child, depth: depth - 1, node)) : value(of: child, node)
            return Entry(key: key.text ?? "", line: key.start_mark.line + 1, value: value)
        }
    }

    private static func value(of value: yaml_node_t, _ node: (Int32) -> yaml_node_t) -> Value {
        if let text = value.text { return value.isNull ? .nothing : .text(text) }
        guard value.type == YAML_SEQUENCE_NODE else { return .nested }
        let items = (value.data.sequence.items.start..<value.data.sequence.items.top).map { node($0.pointee).text }
        return items.contains(nil) ? .nested : .list(items.compactMap { $0 })
    }
}

extension yaml_node_t {
    fileprivate var text: String? {
        guard type == YAML_SCALAR_NODE else { return nil }
        return String(decoding: UnsafeBufferPointer(start: data.scalar.value, count: data.scalar.length), as: UTF8.self)
    }

    fileprivate var isNull: Bool { ["", "~", "null"].contains(text) && data.scalar.style == YAML_PLAIN_SCALAR_STYLE }
}
