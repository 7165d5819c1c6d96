import Base
import Consensus
import EventLoop
import Server
import Wire

extension MemberReport {
    /// etcd's `/debug/vars`, without the command line and Go's memory statistics.
    var debugVariables: JSONObject {
        let state =
            switch status.role {
            case .leader: "StateLeader"
            case .candidate: "StateCandidate"
            case .preCandidate: "StatePreCandidate"
            case .follower, .learner, .unspecified: "StateFollower"
            }
        let raft: JSONObject = [
            "id": status.etcdID(status.memberID), "term": status.term, "commit": status.commitIndex, "applied": status.appliedIndex,
            "lead": status.etcdID(leader ?? 0), "raftState": state,
        ]
        return ["file_descriptor_limit": openFileLimit(), "raft.status": raft]
    }
}
