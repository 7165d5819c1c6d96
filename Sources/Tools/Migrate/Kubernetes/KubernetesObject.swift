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
            do { try read(protobuf: data) } catch { return nil }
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
        let hosts: [Bytes]
        let ports: [UInt64]
        if data.hasPrefix(magic) {
            guard let spec = try? body(of: data).nested(2), let listed = try? spec.eachNested(1) else { return nil }
            hosts = spec.repeated(3) + spec.repeated(18)
            ports = [spec.number(12)] + listed.map { $0.number(5) }
        } else {
            func spec(_ name: Bytes) -> JSONText? { member(["spec", name], of: data) }
            hosts = ([spec("clusterIP")] + items(spec("clusterIPs"))).compactMap(text)
            ports = (items(spec("ports")).map { $0["nodePort"] } + [spec("healthCheckNodePort")]).compactMap { UInt64($0?.text ?? "") }
        }
        return hosts.filter { !$0.isEmpty && $0 != "None" }.map { "address \(Quoting.word($0))" }
            + ports.filter { $0 > 0 }.map { "node port \($0)" }
    }

    private static func body(of protobuf: Bytes) throws(ByteReader.Failure) -> ProtoFields {
        try ProtoFields(decoding: protobuf[magic.count..<protobuf.count]).nested(2)
    }

    private mutating func read(protobuf: Bytes) throws(ByteReader.Failure) {
        let metadata = try Self.body(of: protobuf).nested(1)
        uid = metadata.bytes(5)
        isBeingDeleted = metadata.has(9)
        for owner in try metadata.eachNested(13) {
            if owner.has(4) { references.append(Owner(uid: owner.bytes(4), kind: owner.bytes(1), name: owner.bytes(3))) }
            if owner.flag(6) { hasController = true }
        }
        isManagedByKubernetes = try metadata.eachNested(17).contains { $0.bytes(1) == "kube-controller-manager" }
    }

    private mutating func read(json: Bytes) {
        func metadata(_ name: Bytes) -> JSONText? { Self.member(["metadata", name], of: json) }
        uid = Self.text(metadata("uid")) ?? Bytes()
        isBeingDeleted = Self.text(metadata("deletionTimestamp")) != nil
        for owner in Self.items(metadata("ownerReferences")) {
            if let uid = Self.text(owner["uid"]) {
                references.append(Owner(uid: uid, kind: Self.text(owner["kind"]), name: Self.text(owner["name"])))
            }
            if case .bool(true)? = owner["controller"] { hasController = true }
        }
    }

    /// Decodes only the value at `path`, because a whole custom resource may exceed `JSONText`'s limits.
    private static func member(_ path: [Bytes], of json: Bytes) -> JSONText? {
        var reader = JSONReader(json)
        return try? path.allSatisfy { try reader.find($0) } ? reader.readValue() : nil
    }

    private static func text(_ value: JSONText?) -> Bytes? { if case .string(let text)? = value { Bytes(utf8: text) } else { nil } }
    private static func items(_ value: JSONText?) -> [JSONText] { if case .array(let items)? = value { items } else { [] } }
}
