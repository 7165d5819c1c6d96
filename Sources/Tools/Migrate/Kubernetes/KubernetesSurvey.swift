import Base
import CLI
import Client
import Console
import Keyspace

/// What a revert must know of the objects outside its own keys: whether owners still exist, and who has which address.
struct KubernetesSurvey: Sendable {
    private static let readsPerRequest = 100

    /// By UID, with their kinds and names. The garbage collector would delete their dependents.
    private(set) var goneOwners: [Bytes: String] = [:]
    /// The keys of the services that have each cluster IP and node port.
    private(set) var holders: [String: [Bytes]] = [:]
    private(set) var warnings: [String] = []

    /// Finds no obstacle.
    init() {}

    init(for changes: [RevertPlan.Change], among past: [KeyEntry], _ layout: KubernetesLayout, _ source: RevertSource) throws(ToolError) {
        let hasServices = changes.contains { $0.key.hasPrefix(layout.services) && $0.value != nil }
        let wanted = Self.outsideOwners(of: changes, among: past, layout)
        guard hasServices || !wanted.isEmpty else { return }
        let client = source.client
        let mayRead = try client.waiting { () async throws(ClientError) in
            do throws(ClientError) { _ = try await client.entries(of: .prefix(layout.root), limit: 1, withValues: false) } catch {
                guard error.isAuthRefusal else { throw error }
                return false
            }
            return true
        }
        guard mayRead else {
            warnings = ["owners and service addresses were not checked, since you may not read all of \(Quoting.word(layout.root))"]
            return
        }
        if hasServices { try readServices(changes, layout, client) }
        guard !wanted.isEmpty else { return }
        let resources = try layout.resources(first: source.firstKey(at: 0))
        for (owner, namespace) in wanted {
            // A reference names a kind, and only the API server knows that kind's resource. Most start alike.
            let stem = "/" + owner.kind.lowercased().dropLast()
            let (likely, others) = (resources.filter { "/\($0)".contains(stem) }, resources.filter { !"/\($0)".contains(stem) })
            func keys(_ resources: [String]) -> [Bytes] {
                resources.flatMap { resource in ([""] + (namespace.map { ["\($0)/"] } ?? [])).map { layout.key(resource + $0 + owner.name) }
                }
            }
            func isOwner(_ value: Value) -> Bool { KubernetesObject(value).map { $0.uid == owner.uid && !$0.isBeingDeleted } ?? false }
            if try Self.values(of: keys(likely), client).contains(where: { isOwner($0) || KubernetesObject.isEncrypted($0) }) { continue }
            if try Self.values(of: keys(others), client).contains(where: isOwner) { continue }
            goneOwners[owner.uid] = [owner.kind, owner.name].map { Quoting.word(Bytes(utf8: $0)) }.joined(separator: " ")
        }
    }

    /// The owners that are not among the reverted keys. An encrypted object shows only its name.
    private static func outsideOwners(of changes: [RevertPlan.Change], among past: [KeyEntry], _ layout: KubernetesLayout) -> [(
        KubernetesObject.Owner, namespace: String?
    )] {
        guard changes.contains(where: { $0.pastObject?.references.isEmpty == false }) else { return [] }
        var seen = Set(past.compactMap { KubernetesObject($0.value)?.uid })
        let encrypted = past.filter { KubernetesObject.isEncrypted($0.value) }.compactMap(\.key.utf8String)
        return changes.flatMap { change in
            (change.pastObject?.references ?? []).filter { owner in
                !owner.name.isEmpty && seen.insert(owner.uid).inserted
                    && !encrypted.contains { $0.hasSuffix("/\(owner.name)") && $0.contains("/" + owner.kind.lowercased().dropLast()) }
            }.map { ($0, layout.namespace(of: change.key)) }
        }
    }

    private mutating func readServices(_ changes: [RevertPlan.Change], _ layout: KubernetesLayout, _ client: Client) throws(ToolError) {
        let services = try client.waiting { () async throws(ClientError) in try await client.entries(of: .prefix(layout.services)).entries }
        for service in services {
            for address in KubernetesObject.addresses(ofService: service.value) ?? [] { holders[address, default: []].append(service.key) }
        }
        let values = services.map(\.value) + changes.filter { $0.key.hasPrefix(layout.services) }.compactMap(\.value)
        if values.contains(where: KubernetesObject.isEncrypted) {
            warnings.append("services are encrypted: check that no other service has taken their addresses and node ports")
        }
    }

    private static func values(of keys: [Bytes], _ client: Client) throws(ToolError) -> [Value] {
        try client.waiting { () async throws(ClientError) in
            var values: [Value] = []
            for first in stride(from: 0, to: keys.count, by: readsPerRequest) {
                let reads = Transaction(if: [], keys[first...].prefix(readsPerRequest).map { .get(key: $0) })
                let answer = try await client.withinRate { () async throws(ClientError) in try await client.transact(reads) }
                for case .value(let value?, _, _, _, _) in answer.results { values.append(value) }
            }
            return values
        }
    }
}
