import Base
import Consensus
import Server
import Wire

/// One thing that a member did, as `/v1/events` tells it.
struct JSONNotice: JSONWritable {
    var notice: Notice
    var names: [MemberID: String]

    var json: JSONOutput {
        let details: JSONObject =
            switch notice.what {
            case .skipped(let count): ["kind": "skipped", "text": "\(count) more events omitted", "skipped": count]
            case .sent(let message): facts("sent", message, "sends \(message.kind.name) to \(name(message.peer))")
            case .received(let message): facts("received", message, "receives \(message.kind.name) from \(name(message.peer))")
            case .event(let event): facts(of: event) + ["text": event.text(naming: name)]
            }
        return .object(details + ["sequence": notice.sequence, "time_ms": notice.wallMs])
    }

    private func name(_ id: MemberID) -> String { names[id] ?? "\(id)" }

    private func fact(_ kind: String, _ term: Term? = nil, peer: MemberID? = nil, index: Index? = nil) -> JSONObject {
        ["kind": kind, "term": term, "peer": peer.map(name), "index": index]
    }

    private func facts(_ kind: String, _ message: MessageNote, _ text: String) -> JSONObject {
        fact(kind, message.term, peer: message.peer) + [
            "text": text, "message": message.kind.name, "entries": message.entries, "granted": message.agrees,
        ]
    }

    private func facts(of event: Event) -> JSONObject {
        switch event {
        case .electionTimedOut: fact("election_timed_out")
        case .preCampaign(let term): fact("pre_campaign", term)
        case .campaign(let term, _): fact("campaign", term)
        case .voteGranted(let to, let term, let preVote): fact("vote_granted", term, peer: to) + ["pre_vote": preVote]
        case .voteRefused(let to, let term, let preVote, _):
            fact("vote_refused", term, peer: to) + ["pre_vote": preVote]
        case .voteReceived(let from, let granted, let preVote):
            fact("vote_received", peer: from) + ["granted": granted, "pre_vote": preVote]
        case .becameLeader(let term): fact("became_leader", term)
        case .becameFollower(let term, let leader): fact("became_follower", term, peer: leader)
        case .steppedDown(let term, _): fact("stepped_down", term)
        case .appended(_, let last): fact("appended", index: last)
        case .truncated(let from): fact("truncated", index: from)
        case .durable(let through): fact("durable", index: through)
        case .diskFull: fact("disk_full")
        case .spaceReturned: fact("space_returned")
        case .committed(let through): fact("committed", index: through)
        case .conflict(let index, let term): fact("conflict", term, index: index)
        case .configurationAdopted(let index): fact("configuration_adopted", index: index)
        case .configurationRolledBack(let index): fact("configuration_rolled_back", index: index)
        case .promoting(let peer): fact("promoting", peer: peer)
        case .removed(let index): fact("removed", index: index)
        case .compacted(let through): fact("compacted", index: through)
        case .sendingSnapshot(let peer, let index): fact("sending_snapshot", peer: peer, index: index)
        case .installed(let index, let term): fact("installed", term, index: index)
        case .transferStarted(let peer): fact("transfer_started", peer: peer)
        case .ignored(let from, _, _): fact("ignored", peer: from)
        case .probing(let peer, _), .replicating(let peer, _): fact("progress", peer: peer)
        case .readRoundStarted, .readRoundConfirmed: fact("read_round")
        default: fact("other")
        }
    }
}
