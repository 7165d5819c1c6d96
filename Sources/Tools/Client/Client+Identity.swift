import Base
import EventLoop
import GRPC
import Wire

/// Addresses that members gave, and the user did not. Behind a tunnel or NAT, such an address may lead to another cluster.
package struct LearnedAddresses: Sendable {
    package var endpoints: Set<Endpoint> = []
    /// The clusters that gave them. There are several only if the named endpoints led to several, as after a rebuild.
    package var clusters: Set<ClusterID> = []

    package init() {}
}

// Each connection to a learned address shows its cluster ID before it carries a request or a credential. Each connection that would
// carry a saved token does the same. Every call passes `obstacle(at:)` and takes its token from `credentials(for:)`.
extension Client {
    /// Nil if requests may go to this endpoint now. Otherwise the result of a call that was not sent.
    func obstacle(at endpoint: Endpoint, timeout: Interval) async -> UnaryResult? {
        let isLearned = learned.endpoints.contains(endpoint)
        guard isLearned || options.tokenCluster != nil else { return nil }
        if shownClusters[endpoint] == nil, let failure = await identify(endpoint, until: loop.now + timeout) { return failure }
        guard isLearned else { return nil }
        guard let cluster = shownClusters[endpoint] else { return Self.unsent("the server there does not show its cluster ID") }
        return learned.clusters.contains(cluster) ? nil : Self.unsent("the server there belongs to another cluster, \(cluster)")
    }

    /// The cluster that a learned address leads to, if that is the wrong one.
    func otherCluster(at endpoint: Endpoint) -> ClusterID? {
        guard learned.endpoints.contains(endpoint), let cluster = shownClusters[endpoint] else { return nil }
        return learned.clusters.contains(cluster) ? nil : cluster
    }

    /// What the other cluster at a member's address tells without credentials. It may be the successor of this one.
    package func statusOfStranger(in report: MemberReport) async -> Wire.Status? {
        guard report.otherCluster != nil else { return nil }
        let result = await send(
            Bytes(), to: report.endpoint, Self.statusPath, Metadata(), timeout: min(options.statusTimeout, options.timeout))
        return result.isOK ? try? read(result.message, isWrite: false, codec.decodeStatus) : nil
    }

    /// `metadata`, and the token that this endpoint may see.
    func credentials(for endpoint: Endpoint, adding metadata: Metadata = Metadata()) -> Metadata {
        withholdsToken(from: endpoint) ? metadata : withToken(metadata)
    }

    /// For requests that do not go through this client. Throws unless they may go to this endpoint. False: they must carry no token.
    package func maySendToken(to endpoint: Endpoint) async throws(ClientError) -> Bool {
        guard let failure = await obstacle(at: endpoint, timeout: options.timeout) else { return !withholdsToken(from: endpoint) }
        let isFromMember = failure.trailers[Verdict.notAppliedTrailer] == "1"
        var attempts: [ClientError.Attempt] = []
        attempts.note(endpoint, ClientError.text(failure.status))
        throw ClientError(isFromMember ? .rejected(failure.status) : .noAnswer, attempts: attempts)
    }

    private func withholdsToken(from endpoint: Endpoint) -> Bool {
        etcdToken == nil && options.tokenCluster != nil && shownClusters[endpoint] != options.tokenCluster
    }

    private func withToken(_ metadata: Metadata) -> Metadata {
        var metadata = metadata
        if let etcdToken {
            // etcd before 3.6 does not read `Bearer`.
            metadata.add("token", etcdToken)
        } else if let token = options.token {
            metadata.add("authorization", "Bearer \(token)")
        }
        return metadata
    }

    /// Notes the cluster ID in `shownClusters`, if the server shows one. Returns the failure if the server cannot answer at present.
    private func identify(_ endpoint: Endpoint, until deadline: Instant) async -> UnaryResult? {
        let losses = lostConnections[endpoint]
        var metadata = Metadata()
        metadata.add(HealthService.clusterField, "?")
        // A member that serves answers the first. One that does not serve explains why in the second. etcd answers the third.
        var questions = [Self.healthPath, Self.statusPath, Self.etcdMembersPath].map { (path: $0, metadata: metadata) }[...]
        var mayShowToken = options.credentials != nil && etcdToken ?? options.token != nil
        while let (path, metadata) = questions.popFirst() {
            let result = await send(Bytes(), to: endpoint, path, metadata, timeout: deadline - loop.now)
            if let cluster = cluster(in: result, of: path), cluster != 0 {
                guard lostConnections[endpoint] == losses else { return Self.unsent("the connection was lost") }
                shownClusters[endpoint] = cluster
                return nil
            }
            let isOutage = [.unavailable, .deadlineExceeded, .cancelled].contains(result.status.code)
            let awaitsLeader = result.status.reason == .unjudged && !questions.isEmpty
            if isOutage, !awaitsLeader { return UnaryResult(unsent: result.status, trailers: result.trailers) }
            // Over TLS, etcd may show its ID only to users. The authority has vouched for this server, so it
            // gets the token with this one question. It never gets the password.
            if questions.isEmpty, mayShowToken, result.status.wantsToken {
                mayShowToken = false
                questions.append((Self.etcdMembersPath, withToken(Metadata())))
            }
        }
        return nil
    }

    private func cluster(in result: UnaryResult, of path: MethodPath) -> ClusterID? {
        guard result.isOK else { return nil }
        switch path {
        case Self.statusPath: return try? read(result.message, isWrite: false, codec.decodeStatus).clusterID
        case Self.etcdMembersPath: return try? memberList(in: result.message).cluster
        default: return result.trailers[HealthService.clusterField].flatMap { UInt64($0, radix: 16) }.map { ClusterID($0) }
        }
    }

    private static func unsent(_ reason: String) -> UnaryResult { UnaryResult(unsent: Status(.unavailable, reason)) }

    private static let healthPath = MethodPath("/grpc.health.v1.Health/Check")
}
