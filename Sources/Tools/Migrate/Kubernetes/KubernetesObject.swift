import Base
import Keyspace

/// The metadata of a stored Kubernetes object. Field numbers are those of `runtime.Unknown` and `meta.v1.ObjectMeta` in k8s.io/apimachinery.
struct KubernetesObject: Sendable {
    private static let magic: Bytes = [0x6b, 0x38, 0x73, 0]

    private(set) var uid = Bytes()
    private(set) var owners: [Bytes] = []
    private(set) var hasController = false
    /// kube-controller-manager has written it.
    private(set) var isManagedByKubernetes = false
    private(set) var isBeingDeleted = false

    /// Nil for a value that is encrypted, or no object.
    init?(_ value: Value?) {
        guard case .data(let data)? = value else { return nil }
        if data.hasPrefix(Self.magic) {
            do { try read(protobuf: data[Self.magic.count..<data.count]) } catch { return nil }
        } else {
            read(json: data)
        }
        guard !uid.isEmpty else { return nil }
        (uid, owners) = (Bytes(uid.array), owners.map { Bytes($0.array) })
    }

    static func isEncrypted(_ value: Value?) -> Bool { if case .data(let data)? = value { data.hasPrefix("k8s:enc:") } else { false } }

    private mutating func read(protobuf envelope: Bytes) throws(ByteReader.Failure) {
        let metadata = try Self.fields(Self.fields(Self.fields(envelope)[2]?.last)[1]?.last)
        (uid, isBeingDeleted) = (metadata[5]?.last ?? Bytes(), metadata[9] != nil)
        for reference in metadata[13] ?? [] {
            let owner = try Self.fields(reference)
            owners += owner[4] ?? []
            if owner[6]?.last == [1] { hasController = true }
        }
        for entry in metadata[17] ?? [] where try Self.fields(entry)[1]?.last == "kube-controller-manager" { isManagedByKubernetes = true }
    }

    private static func fields(_ message: Bytes?) throws(ByteReader.Failure) -> [Int: [Bytes]] {
        guard let message else { return [:] }
        var (reader, fields) = (ByteReader(message), [Int: [Bytes]]())
        while !reader.isAtEnd {
            let (tag, start) = (try reader.readTag(), reader.offset)
            if tag.type == .lengthDelimited {
                fields[tag.field, default: []].append(try reader.readLengthDelimited())
            } else {
                try reader.skip(tag.type)
                fields[tag.field, default: []].append(message[start..<reader.offset])
            }
        }
        return fields
    }

    private mutating func read(json: Bytes) {
        func text(_ value: Bytes?) -> Bytes? { value.flatMap { $0.count > 1 && $0.hasPrefix("\"") ? $0[1..<$0.count - 1] : nil } }
        func member(_ name: Bytes, of items: [Bytes]) -> Bytes? {
            stride(from: 1, to: items.count, by: 2).first { text(items[$0 - 1]) == name }.map { items[$0] }
        }
        let metadata = Self.items(of: member("metadata", of: Self.items(of: json)))
        (uid, isBeingDeleted) = (text(member("uid", of: metadata)) ?? Bytes(), text(member("deletionTimestamp", of: metadata)) != nil)
        for owner in Self.items(of: member("ownerReferences", of: metadata)).map(Self.items) {
            if let uid = text(member("uid", of: owner)) { owners.append(uid) }
            if member("controller", of: owner) == "true" { hasController = true }
        }
    }

    /// The elements of an array, or the names and values of an object, undecoded. A custom resource may exceed `JSONText`'s limits.
    private static func items(of json: Bytes?) -> [Bytes] {
        guard let json else { return [] }
        var (items, depth, isInString, isEscaped, item) = ([Bytes](), 0, false, false, Range<Int>?.none)
        for at in 0..<json.count {
            let byte = Unicode.Scalar(json[at])
            if isInString {
                (isInString, isEscaped) = (isEscaped || byte != "\"", !isEscaped && byte == "\\")
            } else if depth == 1, byte == "," || byte == ":" || byte == "]" || byte == "}" {
                if let item = item.take() { items.append(json[item]) }
                continue
            } else if byte == "{" || byte == "[" {
                depth += 1
                if depth == 1 { continue }
            } else {
                if byte == "}" || byte == "]" { depth -= 1 }
                isInString = byte == "\""
            }
            if byte > " " { item = (item?.lowerBound ?? at)..<at + 1 }
        }
        return items
    }
}
