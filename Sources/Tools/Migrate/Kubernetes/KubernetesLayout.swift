import Base
import Console
import Keyspace

/// Where kube-apiserver keeps its objects: at `ROOT/RESOURCE/[NAMESPACE/]NAME`. Services and custom resources have one more level.
struct KubernetesLayout: Sendable {
    static let defaultPrefix = "/registry"

    /// With its last slash.
    let root: Bytes

    /// `prefix`: kube-apiserver's `--etcd-prefix`.
    init(prefix: String) { root = Bytes(utf8: "/" + prefix.split(separator: "/").map { "\($0)/" }.joined()) }

    func key(_ path: String) -> Bytes { Bytes(root.array + path.utf8) }

    func isClaim(_ key: Bytes) -> Bool { key.hasPrefix(self.key("persistentvolumeclaims/")) }

    /// An event's lease only makes it expire: no client renews it.
    func isEvent(_ key: Bytes) -> Bool { key.hasPrefix(self.key("events/")) }

    var services: Bytes { key("services/specs/") }

    /// Nil for a cluster-scoped object.
    func namespace(of key: Bytes) -> String? {
        let parts = parts(of: key)
        return parts.count > depth(of: parts) + 1 ? String(parts[depth(of: parts)]) : nil
    }

    /// Kubernetes also regenerates some objects that name no controller.
    func isRegenerated(_ object: KubernetesObject?, at key: Bytes) -> Bool {
        let parts = parts(of: key)
        return !isClaim(key)
            && (object?.hasController == true || parts.starts(with: ["services", "endpoints"]) && object?.isManagedByKubernetes == true
                || parts.count == 3
                    && [["serviceaccounts", "default"], ["configmaps", "kube-root-ca.crt"]].contains([parts[0], parts[2]]))
    }

    /// The resources that have objects, such as `pods/`. Events expire with their leases, and are left out. `first` finds a range's first key.
    func resources(first: (KeyRange) throws(ToolError) -> Bytes?) throws(ToolError) -> [String] {
        var (found, start) = ([String](), Optional(root))
        while let from = start, let next = try first(.span(from: from, before: KeyRange.prefix(root).bounds.end)) {
            let parts = parts(of: next)
            let resource = parts.prefix(depth(of: parts)).joined(separator: "/") + "/"
            let isInResource = next.hasPrefix(key(resource))
            if isInResource, resource != "events/" { found.append(resource) }
            start = (isInResource ? KeyRange.prefix(key(resource)) : .key(next)).bounds.end
        }
        return found
    }

    private func depth(of parts: [Substring]) -> Int { parts[0].contains(".") || parts[0] == "services" ? 2 : 1 }

    private func parts(of key: Bytes) -> [Substring] {
        String(decoding: key.array.dropFirst(root.count), as: UTF8.self).split(separator: "/", omittingEmptySubsequences: false)
    }
}
