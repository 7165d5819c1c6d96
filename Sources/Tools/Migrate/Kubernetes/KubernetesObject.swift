import Console
import Base
import Keyspace

/// The metadata of a stored Kubernetes object. Field numbers are those of `runtime.Unknown` and `meta.v1.ObjectMeta` in k8s.io/apimachinery.
struct KubernetesObject: Sendable {
    struct Owner: Sendable {
        let uid: Bytes
        let kind: String
        let name: String

        init(uid: Bytes, kind: Bytes?, name: Bytes?) {
            (self.uid, self.kind, self.name) = (Bytes(uid.array), kind?.utf8String ?? "", name?.utf8String ?? "")
        }
    }

    private static let magic: Bytes = [0x6b, 0x38, 0x73, 0]

    private(set) var uid = Bytes()
    private(set) var references: [Owner] = []
    var owners: [Bytes] { references.map(\.uid) }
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
        uid = Bytes(uid.array)
    }

    static func isEncrypted(_ value: Value?) -> Bool { if case .data(let data)? = value { data.hasPrefix("k8s:enc:") } else { false } }

    /// A service's cluster IPs and node ports, by the field numbers of `core.v1.ServiceSpec`. Nil for a value that cannot be read.
    static func addresses(ofService value: Value?) -> [String]? {
        guard case .data(let data)? = value, KubernetesObject(value) != nil else { return nil }
        let (hosts, ports): ([Bytes], [UInt64])
        if data.hasPrefix(magic) {
            do throws(ByteReader.Failure) {
                let spec = try fields(fields(fields(data[magic.count..<data.count])[2]?.last)[2]?.last)
                var numbers = spec[12] ?? []
                for port in spec[1] ?? [] { numbers += try fields(port)[5] ?? [] }
                (hosts, ports) = (
                    (spec[3] ?? []) + (spec[18] ?? []), numbers.map { $0.array.reversed().reduce(0) { $0 << 7 | UInt64($1 & 0x7f) } }
                )
            } catch {
                return nil
            }
        } else {
            let spec = items(of: member("spec", of: items(of: data)))
            let numbers =
                items(of: member("ports", of: spec)).map { member("nodePort", of: items(of: $0)) } + [
                    member("healthCheckNodePort", of: spec)
                ]
            hosts = ([member("clusterIP", of: spec)] + items(of: member("clusterIPs", of: spec))).compactMap(text)
            ports = numbers.compactMap { $0?.utf8String.flatMap { UInt64($0) } }
        }
        return hosts.filter { !$0.isEmpty && $0 != "None" }.map { "address \(Quoting.word($0))" }
            + ports.filter { $0 > 0 }.map { "node port \($0)" }
    }

    private mutating func read(protobuf envelope: Bytes) throws(ByteReader.Failure) {
        let metadata = try Self.fields(Self.fields(Self.fields(envelope)[2]?.last)[1]?.last)
        (uid, isBeingDeleted) = (metadata[5]?.last ?? Bytes(), metadata[9] != nil)
        for reference in metadata[13] ?? [] {
            let owner = try Self.fields(reference)
            if let uid = owner[4]?.last { references.append(Owner(uid: uid, kind: owner[1]?.last, name: owner[3]?.last)) }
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
        let (text, member) = (Self.text, Self.member)
        let metadata = Self.items(of: member("metadata", Self.items(of: json)))
        (uid, isBeingDeleted) = (text(member("uid", metadata)) ?? Bytes(), text(member("deletionTimestamp", metadata)) != nil)
        for owner in Self.items(of: member("ownerReferences", metadata)).map(Self.items) {
            if let uid = text(member("uid", owner)) {
                references.append(Owner(uid: uid, kind: text(member("kind", owner)), name: text(member("name", owner))))
            }
            if member("controller", owner) == "true" { hasController = true }
        }
    }

    private static func text(_ value: Bytes?) -> Bytes? {
        value.flatMap { $0.count > 1 && $0.hasPrefix("\"") ? $0[1..<$0.count - 1] : nil }
    }

    private static func member(_ name: Bytes, of items: [Bytes]) -> Bytes? {
        stride(from: 1, to: items.count, by: 2).first { text(items[$0 - 1]) == name }.map { items[$0] }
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
