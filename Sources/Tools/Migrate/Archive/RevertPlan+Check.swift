import Base
import Client
import Console
import Keyspace
import Wire

// Finds what the cluster would refuse, before the first key is written.
extension RevertPlan {
    private static let keysPerProbe = 100

    func refusal(by client: Client, _ status: Wire.Status) async -> Failure? {
        // The store refuses a growing write once it is full, and the writes that shrink it come first.
        let growth = changes.reduce(0) { $0 + $1.growth }
        if let last = changes.last(where: { $0.growth > 0 }), status.quotaBytes > 0,
            Int(clamping: status.storeBytes) + growth - last.growth >= status.quotaBytes
        {
            return Failure(
                "the keys do not fit in the store's quota of \(ProgressBar.size(status.quotaBytes))",
                hint: "delete keys, or raise --memory or --quota on every member")
        }
        guard let largest = changes.max(by: { $0.value?.size ?? 0 < $1.value?.size ?? 0 }) else { return nil }
        if let refusal = await Self.probe([largest], withValues: true, client) { return refusal }
        for first in stride(from: 0, to: changes.count, by: Self.keysPerProbe) {
            let group = changes[first...].prefix(Self.keysPerProbe)
            guard await Self.probe(group, withValues: false, client) != nil else { continue }
            // This finds the key, unless the transaction was just too large.
            for change in group {
                if let refusal = await Self.probe([change], withValues: false, client) { return refusal }
            }
        }
        return nil
    }

    /// The cluster checks permissions and limits on both branches of a transaction, so a condition that never holds tests a write.
    private static func probe(_ changes: ArraySlice<Change>, withValues: Bool, _ client: Client) async -> Failure? {
        guard let key = changes.first?.key else { return nil }
        let operations = changes.map { $0.operation(value: withValues ? $0.value : $0.value.map { _ in .data(Bytes()) }, lease: $0.lease) }
        while true {
            do {
                _ = try await client.transact(if: [Condition(.key(key), .less, .version(0))], then: operations)
                return nil
            } catch {
                guard error.isRateLimit else { return Failure(error, writing: key) }
                await sleep(.milliseconds(250))
            }
        }
    }
}
