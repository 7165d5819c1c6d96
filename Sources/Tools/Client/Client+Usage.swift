import Base
import GRPC
import Keyspace
import Wire

// Who uses the store, and the quotas of prefixes.
extension Client {
    /// The largest folders under a prefix.
    public func folders(under prefix: Bytes, limit: Int = .max) async throws(ClientError) -> FolderReport {
        let (codec, parts) = (codec, Gathered<FolderReport>())
        let request = codec.encodeUsageRequest(prefix: prefix, limit: max(1, limit))
        try await stream(MethodPath(Wire.Path.clusterUsage), request, decode: { [try codec.decodeFolderReport($0)] }) {
            parts.add($0)
            return true
        }
        guard var report = parts.elements.first else { throw unexpected }
        report.rows = parts.elements.flatMap(\.rows)
        return report
    }

    /// Replaces the quota of a prefix. One without limits removes it.
    public func setQuota(_ quota: PrefixQuota) async throws(ClientError) {
        _ = try await call(MethodPath(Wire.Path.clusterSetQuota), codec.encode(quota), isSafe: false)
    }

    /// Whether every member limits prefixes, and clients that have not signed in.
    package func hasRateLimits() async throws(ClientError) -> Bool { try await status().featureLevel >= FeatureLevel.prefixRates.rawValue }

    public func quotas() async throws(ClientError) -> [QuotaUse] {
        try read(try await call(MethodPath(Wire.Path.clusterListQuotas), Bytes(), isSafe: true), isWrite: false, codec.decodeQuotas)
    }

    /// The load of the last `seconds` on one member.
    public func load(at member: Endpoint, seconds: UInt64) async throws(ClientError) -> LoadReport {
        let answer = try await ask(member, MethodPath(Wire.Path.clusterTop), codec.encodeTopRequest(seconds: seconds))
        return try read(answer, isWrite: false, codec.decodeLoadReport)
    }
}
