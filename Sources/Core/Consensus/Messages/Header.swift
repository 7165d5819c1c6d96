import Base

/// What stands in front of every message between members.
public struct Header: Equatable, Sendable {
    /// Zero while the members have not met.
    public var cluster: ClusterID
    public var group: UInt64
    public var from: MemberID
    /// Zero only in a Hello to an address that was never heard from.
    public var to: MemberID
    public var term: Term

    public init(cluster: ClusterID, group: UInt64 = 0, from: MemberID, to: MemberID, term: Term = 0) {
        self.cluster = cluster
        self.group = group
        self.from = from
        self.to = to
        self.term = term
    }

    public init(_ message: Message) {
        self.init(cluster: message.cluster, group: message.group, from: message.from, to: message.to, term: message.term)
    }

    public func message(_ body: Message.Body) -> Message {
        Message(cluster: cluster, group: group, from: from, to: to, term: term, body: body)
    }
}
