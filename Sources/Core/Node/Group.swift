import Base
import BasicContainers
public import Replica
import Storage

/// What belongs to one of the process's Raft groups: a second group is a second value.
public struct Group: ~Copyable {
    /// Its state machine, and its part of the disk.
    public var replica: Replica
    var intake: Intake
    /// Who led it after the last turn.
    var lastLeader: MemberID?
    /// Since when this member has had a leader and no connection to it.
    var cannotCallSince: Instant?

    init(replica: consuming Replica, limits: SchedulerLimits) {
        intake = Intake(limits, beside: replica.limits)
        self.replica = replica
    }

    mutating func step(_ turn: inout Turn, on log: borrowing WriteAheadLog, into effects: inout ReplicaEffects, queued: inout [RequestID]) {
        intake.admit(&turn.requests, to: &replica, into: &effects)
        replica.step(&turn, on: log, into: &effects)
        intake.settle(&replica, &effects, queued: &queued)
    }
}

extension Node {
    /// Begins with another group. It was recovered from the same disk as the first, and groups are added in the order of their numbers.
    public mutating func add(_ replica: consuming Replica) {
        precondition(replica.group == groups.count, "groups are added in order")
        groups.append(Group(replica: replica, limits: limits.scheduler))
    }
}
