import Keyspace
import Node
import Replica

/// etcd's NOSPACE alarm on this member. It only reports: the quota and the disk refuse writes whether or not it is raised.
public final class SpaceAlarm {
    private let engine: Engine
    private let requests: Requests
    /// The count of refusals when the alarm was disarmed.
    private var disarmedAt: UInt64?

    init(_ engine: Engine, _ requests: Requests) { (self.engine, self.requests) = (engine, requests) }

    public var isRaised: Bool { lacksSpace && disarmedAt != refusals }

    /// As in etcd, the next write that finds no space raises the alarm again.
    public func disarm() { disarmedAt = refusals }

    /// After each turn. Disarming does not cover a later shortage.
    func review() { if disarmedAt != nil, !lacksSpace { disarmedAt = nil } }

    private var lacksSpace: Bool { engine.node.replica.isDiskFull || engine.node.replica.space.isFull }
    private var refusals: UInt64 { requests.refusals[.noSpace, default: 0] + requests.refusals[.diskFull, default: 0] }
}
