import Base

/// Finds files in a google.protobuf.FileDescriptorSet by their names and by what they declare. Reads only the fields
/// that this takes (descriptor.proto).
struct DescriptorIndex {
    private struct File {
        let dependencies: [Bytes]
        /// The serialized FileDescriptorProto.
        let descriptor: Bytes
    }

    private struct Extension: Hashable {
        let type: Bytes
        let number: UInt64
    }

    private var files: [File] = []
    private var byName: [Bytes: Int] = [:]
    private var bySymbol: [Bytes: Int] = [:]
    private var byExtension: [Extension: Int] = [:]

    /// Messages within messages, at most.
    private static let maxDepth = 64

    /// Files of the given names are left out.
    init(_ set: Bytes, except hidden: Set<Bytes> = []) throws(ByteReader.Failure) {
        for descriptor in try ProtoFields(decoding: set).repeated(1) {
            let file = try ProtoFields(decoding: descriptor)
            if hidden.contains(file.bytes(1)) { continue }
            let place = files.count
            files.append(File(dependencies: file.repeated(3), descriptor: descriptor))
            byName[file.bytes(1)] = place
            let package = file.bytes(2)
            for message in try file.eachNested(4) { try addMessage(message, in: package, place, depth: 0) }
            for type in try file.eachNested(5) { try addEnum(type, in: package, place) }
            for service in try file.eachNested(6) { try addNamed(service, in: package, place, members: [2]) }
            for field in try file.eachNested(7) { try addExtension(field, in: package, place) }
        }
    }

    func file(named name: Bytes) -> Int? { byName[name] }

    /// The file that declares a package's message, field, enum, value, service or method, by its full name.
    func file(declaring symbol: Bytes) -> Int? { bySymbol[symbol] }

    func file(extending type: Bytes, number: UInt64) -> Int? {
        byExtension[Extension(type: type, number: number)]
    }

    func extensionNumbers(of type: Bytes) -> [UInt64] {
        byExtension.keys.filter { $0.type == type }.map(\.number).sorted()
    }

    /// The file's descriptor first, then those of all that it imports, each once.
    func closure(of file: Int) -> [Bytes] {
        var order = [file]
        var seen: Set<Int> = [file]
        var next = 0
        while next < order.count {
            for name in files[order[next]].dependencies {
                if let dependency = byName[name], seen.insert(dependency).inserted { order.append(dependency) }
            }
            next += 1
        }
        return order.map { files[$0].descriptor }
    }

    // MARK: Reading

    private mutating func addMessage(_ message: ProtoFields, in scope: Bytes, _ file: Int, depth: Int) throws(ByteReader.Failure) {
        let name = try addNamed(message, in: scope, file, members: [2, 8])
        guard depth < Self.maxDepth else { return }
        for inner in try message.eachNested(3) { try addMessage(inner, in: name, file, depth: depth + 1) }
        for type in try message.eachNested(4) { try addEnum(type, in: name, file) }
        for field in try message.eachNested(6) { try addExtension(field, in: name, file) }
    }

    /// An enum's values are named in the scope around it, as in C++.
    private mutating func addEnum(_ type: ProtoFields, in scope: Bytes, _ file: Int) throws(ByteReader.Failure) {
        for declaration in try [type] + type.eachNested(2) { try addNamed(declaration, in: scope, file) }
    }

    private mutating func addExtension(_ field: ProtoFields, in scope: Bytes, _ file: Int) throws(ByteReader.Failure) {
        try addNamed(field, in: scope, file)
        var type = field.bytes(2)
        // ".package.Message"
        if type.count > 1, type[0] == UInt8(ascii: ".") { type = type[1..<type.count] }
        byExtension[Extension(type: type, number: field.number(3))] = file
    }

    /// Adds a declaration, whose name is field 1 in all of them, and its members of the given fields. Its full name.
    @discardableResult
    private mutating func addNamed(
        _ declaration: ProtoFields, in scope: Bytes, _ file: Int, members: [Int] = []
    ) throws(ByteReader.Failure) -> Bytes {
        let name = scope.isEmpty ? declaration.bytes(1) : Bytes(joining: [scope, ".", declaration.bytes(1)])
        bySymbol[name] = file
        for field in members {
            for member in try declaration.eachNested(field) { try addNamed(member, in: name, file) }
        }
        return name
    }
}
