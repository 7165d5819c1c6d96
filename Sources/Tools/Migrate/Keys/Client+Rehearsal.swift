import Base
import Client
import Console
import Keyspace
import Wire

extension Client {
    /// The cluster's prefix quotas.
    func quotaRehearsal(_ status: Wire.Status) async throws(ClientError) -> QuotaRehearsal {
        QuotaRehearsal(try await quotas(), at: FeatureLevel(status.featureLevel))
    }

    /// Adds the sizes that the rehearsal lacks. Also returns a warning if this user may not read some.
    func measuring(_ prefixes: Set<Bytes>, for rehearsal: QuotaRehearsal) async throws(ClientError) -> (QuotaRehearsal, warnings: [String])
    {
        var (rehearsal, warnings) = (rehearsal, [String]())
        for prefix in prefixes.sorted() where rehearsal.sizes[prefix] == nil {
            do throws(ClientError) {
                rehearsal.sizes[prefix] = try await withinRate { () async throws(ClientError) in
                    try await self.folders(under: prefix, limit: 1).total
                }
            } catch {
                guard error.isAuthRefusal else { throw error }
                warnings = ["the quotas of folders that you may not read, such as \(Quoting.word(prefix)), were not checked"]
            }
        }
        return (rehearsal, warnings)
    }

    /// Repeats a request that a rate limit refuses, for as long as such a limit can block a client.
    func withinRate<Answer: Sendable>(_ request: @Sendable () async throws(ClientError) -> Answer) async throws(ClientError) -> Answer {
        for _ in 0..<250 {
            do { return try await request() } catch { guard error.isRateLimit else { throw error } }
            await sleep(.milliseconds(250))
        }
        return try await request()
    }
}
