import Base
import CLI
import Client
import Console
import Keyspace
import Wire

// Finds what the cluster would refuse, before the first key is written.
extension RevertPlan {
    private static let keysPerProbe = 100

    mutating func refusal(_ source: RevertSource) throws(ToolError) -> ToolError? {
        guard !changes.isEmpty else { return nil }
        let (writes, status, client) = (writes(source.scope.kubernetes), source.status, source.client)
        let measured = try client.waiting { () async throws(ClientError) in
            let quotas = try await client.quotaRehearsal(status)
            return try await client.measuring(Set(writes.flatMap { quotas.limitedPrefixes(of: $0.key) }), for: quotas)
        }
        warnings += measured.warnings
        var quotas = measured.0
        var space = StoreSpace(usedBytes: Int(clamping: status.storeBytes), quotaBytes: Int(clamping: status.quotaBytes))
        for change in writes {
            let steps =
                change.kind == .replace
                ? [(KeySize() - change.presentSize, -change.presentBytes), (change.pastSize, change.growth + change.presentBytes)]
                : [(change.pastSize - change.presentSize, change.growth)]
            for (size, bytes) in steps {
                guard !space.isFull || bytes <= 0 else {
                    return ToolError(
                        "the keys do not fit in the store's quota of \(ProgressBar.size(status.quotaBytes))",
                        hint: "delete keys, or raise --memory or --quota on every member")
                }
                space.usedBytes += bytes
                if let excess = quotas.apply([(change.key, size)]) {
                    return ToolError("cannot write \(Quoting.word(change.key)): \(excess.failure.message)")
                }
            }
        }
        return blocking { [self] in await probe(client) }
    }

    private func probe(_ client: Client) async -> ToolError? {
        guard let largest = changes.max(by: { $0.value?.size ?? 0 < $1.value?.size ?? 0 }) else { return nil }
        if let refusal = await Self.probe([largest], withValues: true, client) { return refusal }
        for first in stride(from: 0, to: changes.count, by: Self.keysPerProbe) {
            let group = changes[first...].prefix(Self.keysPerProbe)
            guard let refusal = await Self.probe(group, withValues: false, client) else { continue }
            if refusal.code == .noAnswer { return refusal }
            // This finds the key, unless the transaction was just too large.
            for change in group {
                if let refusal = await Self.probe([change], withValues: false, client) { return refusal }
            }
        }
        return nil
    }

    /// The cluster checks permissions and limits on both branches of a transaction, so a condition that never holds tests a write.
    private static func probe(_ changes: ArraySlice<Change>, withValues: Bool, _ client: Client) async -> ToolError? {
        guard let key = changes.first?.key else { return nil }
        let operations = changes.map { $0.operation(value: withValues ? $0.value : $0.value.map { _ in .data(Bytes()) }, lease: $0.lease) }
        do throws(ClientError) {
            _ = try await client.withinRate { () async throws(ClientError) in
                try await client.transact(if: [Condition(.key(key), .less, .version(0))], then: operations)
            }
            return nil
        } catch {
            return ToolError(error, writing: key)
        }
    }
}
