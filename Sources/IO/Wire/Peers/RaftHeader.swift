import Base
import CProto
import Consensus

/// The fields that all messages of raft.proto share.
protocol RaftMessage {
    var cluster: UInt64 { get set }
    var group: UInt64 { get set }
    var from: UInt64 { get set }
    var to: UInt64 { get set }
    var term: UInt64 { get set }
}

extension RaftMessage {
    var header: Header {
        get {
            Header(
                cluster: ClusterID(cluster), group: group, from: MemberID(from), to: MemberID(to), term: Term(term))
        }
        set {
            cluster = newValue.cluster.rawValue
            group = newValue.group
            from = newValue.from.rawValue
            to = newValue.to.rawValue
            term = newValue.term.rawValue
        }
    }
}

extension Wire.Codec {
    /// A message in the arena, with its header.
    @inline(__always)
    func make<M: RaftMessage>(_ initialize: (UnsafeMutablePointer<M>?) -> Void, _ header: Header) -> UnsafeMutablePointer<M> {
        let message = arena.make(initialize)
        message.pointee.header = header
        return message
    }
}

extension Swiftwater__V1__RequestVoteRequest: RaftMessage {}
extension Swiftwater__V1__RequestVoteResponse: RaftMessage {}
extension Swiftwater__V1__AppendEntriesRequest: RaftMessage {}
extension Swiftwater__V1__AppendEntriesResponse: RaftMessage {}
extension Swiftwater__V1__InstallSnapshotRequest: RaftMessage {}
extension Swiftwater__V1__InstallSnapshotResponse: RaftMessage {}
extension Swiftwater__V1__TimeoutNowRequest: RaftMessage {}
extension Swiftwater__V1__TimeoutNowResponse: RaftMessage {}
extension Swiftwater__V1__ProposeRequest: RaftMessage {}
extension Swiftwater__V1__ProposeResponse: RaftMessage {}
extension Swiftwater__V1__ReadIndexRequest: RaftMessage {}
extension Swiftwater__V1__ReadIndexResponse: RaftMessage {}
extension Swiftwater__V1__FetchRequest: RaftMessage {}
extension Swiftwater__V1__ChangeMembersRequest: RaftMessage {}
extension Swiftwater__V1__TunnelMessage: RaftMessage {}
