import Consensus
import GRPC
import Wire

// Made once: a path is bytes, ready to be sent and compared.
extension MethodPath {
    package static let hello = MethodPath(Wire.Path.raftHello)
    static let appendEntries = MethodPath(Wire.Path.raftAppendEntries)
    static let requestVote = MethodPath(Wire.Path.raftRequestVote)
    static let readIndex = MethodPath(Wire.Path.raftReadIndex)
    static let timeoutNow = MethodPath(Wire.Path.raftTimeoutNow)
    static let installSnapshot = MethodPath(Wire.Path.raftInstallSnapshot)
    package static let fetch = MethodPath(Wire.Path.raftFetch)
    static let propose = MethodPath(Wire.Path.raftPropose)
    static let tunnel = MethodPath(Wire.Path.raftTunnel)

    /// By which call a message that has one answer goes.
    static func path(of question: Message.Body) -> MethodPath {
        switch question {
        case .requestVote: requestVote
        case .readIndex: readIndex
        case .timeoutNow: timeoutNow
        case .appendEntries, .appendEntriesReply, .requestVoteReply, .readIndexReply:
            preconditionFailure("this message is not sent as a call")
        }
    }
}
