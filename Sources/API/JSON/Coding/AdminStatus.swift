import Base
import Consensus
import Server
import Wire

extension MemberReport {
    /// `/admin/status`: this member in the words of PySyncObj, which the scripts of a laboratory look for, and in ours.
    ///
    /// `log_len` counts all entries that the log ever had, so that it does not fall when the log is cut behind a snapshot.
    var adminFields: JSONObject {
        let leader = status.leaderAddress.isEmpty ? .literal("null") : status.leaderAddress.json
        var all: JSONObject = [
            "self": status.address, "state": state, "leader": leader, "partner_nodes_count": peers.count, "log_len": status.lastLogIndex,
            "last_applied": status.appliedIndex, "commit_idx": status.commitIndex, "raft_term": status.term,
            "leader_commit_idx": status.commitIndex, "uptime": status.uptimeMs / 1_000,
        ]
        for peer in peers {
            all += [
                "partner_node_status_server_\(peer.address)": peer.isConnected ? 2 : 0,
                "next_node_idx_server_\(peer.address)": peer.progress?.next, "match_idx_server_\(peer.address)": peer.progress?.match,
            ]
        }
        return fields + all
    }

    private var state: Int {
        switch status.role {
        case .leader: 2
        case .candidate, .preCandidate: 1
        case .follower, .learner, .unspecified: 0
        }
    }
}
