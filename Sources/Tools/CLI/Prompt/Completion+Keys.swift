import Base
import Client
import Keyspace
import Wire

extension Completion {
    /// A sample of the keys under `prefix` that has the same common prefix as all of them, and covers the first `limit` folders.
    static func sampleKeys(under prefix: Bytes, _ client: Client) async throws(ClientError) -> [Bytes] {
        let end = KeyRange.prefix(prefix).bounds.end
        func keys(from start: Bytes?, limit: Int) async throws(ClientError) -> [Bytes] {
            guard let start, start.hasPrefix(prefix) else { return [] }
            // What this member has is good enough, and it has it without asking others.
            return try await client.entries(
                of: .span(from: start, before: end), limit: UInt64(limit), withValues: false, consistency: .local
            )
            .entries.map(\.key)
        }
        var sample: [Bytes] = []
        var folders: Set<Bytes> = []
        var next: Bytes? = prefix
        while folders.count <= limit {
            let page = try await keys(from: next, limit: limit + 1)
            sample += page
            guard page.count > limit, let last = page.last else { break }
            folders.formUnion(page.map { folder(of: $0, under: prefix) ?? $0 })
            next = (folder(of: last, under: prefix).map(KeyRange.prefix) ?? KeyRange.key(last)).bounds.end
        }
        // Keys are sorted, so a key that lacks the sample's common prefix comes after all that have it.
        while sample.count > limit, let shared = commonPrefix(sample),
            let outlier = try await keys(from: KeyRange.prefix(shared).bounds.end, limit: 1).first
        {
            sample.append(outlier)
        }
        return sample
    }

    /// The key up to its first slash after `prefix`.
    static func folder(of key: Bytes, under prefix: Bytes) -> Bytes? {
        (prefix.count..<key.count).first { key[$0] == UInt8(ascii: "/") }.map { key[0..<$0 + 1] }
    }
}
