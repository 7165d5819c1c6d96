import Base
import Consensus
import FoundationEssentials
import Keyspace
import Server
import Wire

/// `/v1/cluster/status`: the gRPC service's Status, and what the page draws beside it.
struct JSONStatus: Encodable {
    /// Tells this run of the process from every other.
    static let runID = UInt64.random(in: .min ... .max)

    var report: MemberReport

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        func put(_ name: Field, _ value: some Encodable) throws { try container.encode(value, forKey: name) }
        let status = report.status
        try put("role", status.role.name)
        try put("name", status.name)
        try put("member_id", JSONIdentity(status.memberID.rawValue))
        try put("cluster_id", JSONIdentity(status.clusterID.rawValue))
        try put("run_id", JSONIdentity(Self.runID))
        try put("address", status.address)
        try container.encodeIfPresent(report.httpAddress, forKey: "http_address")
        try put("leader", status.leader)
        try put("leader_address", status.leaderAddress)
        try put("has_quorum", report.hasQuorum)
        try put("version", status.version)
        try put("term", status.term.rawValue)
        try put("first_log_index", status.firstLogIndex.rawValue)
        try put("last_log_index", status.lastLogIndex.rawValue)
        try put("durable_index", report.durableIndex.rawValue)
        try put("commit_index", status.commitIndex.rawValue)
        try put("applied_index", status.appliedIndex.rawValue)
        try put("revision", status.revision)
        try put("compacted_revision", status.history.compacted)
        try put(
            "history",
            [
                "age_ms": status.history.limits.ageMs, "bytes": status.history.limits.bytes, "bytes_in_use": status.history.bytes,
            ])
        try put("store_bytes", status.storeBytes)
        try put("quota_bytes", status.quotaBytes)
        try put("feature_level", status.featureLevel)
        try put("supported_feature_level", status.supportedFeatureLevel)
        try put("uptime_ms", status.uptimeMs)
        try put("reads", report.counters.reads)
        try put("writes", report.counters.writes)
        try put("leader_changes", report.counters.leaderChanges)
        try put("answered", report.counters.answered)
        try put("waited_us", report.counters.waitedNanoseconds / 1_000)
        try put("snapshot_bytes", report.snapshotBytes)
        try put("requests_in_flight", report.requestsInFlight)
        try put("disk_full", report.isDiskFull)
        try put("heartbeat_ms", report.heartbeatInterval.milliseconds)
        try put("election_min_ms", report.electionTimeout.lowerBound.milliseconds)
        try put("election_max_ms", report.electionTimeout.upperBound.milliseconds)
        try put("timer_ms", min(report.deadlineIn.milliseconds, report.electionTimeout.upperBound.milliseconds))
        try put("members", status.members.map { JSONMember(member: $0, report: report) })
    }
}

struct JSONMember: Encodable {
    var member: Configuration.Member
    /// Of the member that tells of it; nil: only what the configuration says.
    var report: MemberReport?

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: Field.self)
        try container.encode(JSONIdentity(member.id.rawValue), forKey: "id")
        try container.encode(member.name, forKey: "name")
        try container.encode(member.address, forKey: "address")
        try container.encode(member.isVoter, forKey: "voter")
        guard let report else { return }
        guard let peer = report.peers.first(where: { $0.id == member.id }) else {
            // It is the one that tells.
            return try container.encodeIfPresent(report.httpAddress, forKey: "http_address")
        }
        try container.encodeIfPresent(peer.httpAddress, forKey: "http_address")
        try container.encode(peer.isConnected, forKey: "connected")
        // What a leader knows of the others.
        guard let progress = peer.progress else { return }
        try container.encode(progress.match.rawValue, forKey: "match_index")
        try container.encode(progress.next.rawValue, forKey: "next_index")
        try container.encodeIfPresent(peer.lastContact?.milliseconds, forKey: "last_contact_ms")
        try container.encodeIfPresent(peer.roundTrip.map { $0.nanoseconds / 1_000 }, forKey: "round_trip_us")
        try container.encode(progress.inflightMessages, forKey: "inflight")
        let mode =
            switch progress.mode {
            case .probe: "PROBE"
            case .replicate: "REPLICATE"
            case .snapshot: "SNAPSHOT"
            }
        try container.encode(mode, forKey: "mode")
    }
}

extension Wire.Role {
    var name: String {
        switch self {
        case .unspecified: "UNSPECIFIED"
        case .follower: "FOLLOWER"
        case .preCandidate: "PRE_CANDIDATE"
        case .candidate: "CANDIDATE"
        case .leader: "LEADER"
        case .learner: "LEARNER"
        }
    }
}
