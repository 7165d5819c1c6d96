public import Base
public import Consensus
import LogFormat
import Node

// What a member tells its peers, clients and probes until its node runs.
extension Start {
    /// The answer to a greeting. Nil: the call fails with `refusal`.
    public func answer(to caller: Hello) -> Hello? { hello(to: caller.from) ?? (caller.features.takesBusyAnswer ? busyHello : nil) }

    /// A damaged member tells how far it can read. One that is loading tells its ancestry, which holds the members of older clusters.
    private var busyHello: Hello? {
        if var hello = check?.hello(to: 0) {
            hello.features.busy = mayRepair ? .repairing : .damaged
            return hello
        }
        guard let place, let record = directory.record, let identity = directory.identity, record.cluster == identity.cluster else {
            return nil
        }
        var hello = Hello(
            cluster: identity.cluster, from: identity.member, to: 0, name: identity.name, address: place.address.description,
            configuration: nil, version: settings.version)
        hello.features.record = record
        hello.features.busy = .loading
        place.advertisement.add(to: &hello)
        return hello
    }

    /// Nil while it is loading or repairing its data.
    public func hello(to peer: MemberID) -> Hello? {
        if let search { return search.hello(to: peer) }
        guard let conversion, conversion.restore != nil || check != nil else {
            return isRepairing && !isHeld ? nil : check?.hello(to: peer)
        }
        var hello = check?.hello(to: peer) ?? conversion.hello
        hello.features.restore = conversion.restore?.claim
        return hello
    }

    /// Its data is damaged, and the repair has not ended.
    public var isRepairing: Bool { repair != .unneeded && repair != .finished }
    /// Its repair may still succeed. None is begun while the member is held, or is asked to rebuild.
    var mayRepair: Bool { repair == .running || repair == .due && !isHeld && !isAskedToRebuild }
    public var isHeld: Bool { if case .hold = verdict { true } else { false } }

    /// Whom the member waits for; nil while it has work of its own.
    public var awaited: String? {
        if isHeld { return "an operator" }
        if search == nil, check == nil { return nil }
        if isRepairing { return "the other members, to repair the data directory" }
        guard let conversion else { return "the other members" }
        return conversion.restore == nil ? "the other members, to convert etcd's data" : "the other members to be restored"
    }

    /// Why calls fail. Earlier releases recognize a loading member by these exact words. `detail`: what a repair is waiting for.
    public func refusal(detail: String? = nil) -> (message: String, reason: ErrorReason) {
        var state: String?
        if search != nil { state = "this member has not joined a cluster yet: it is waiting for the other members" }
        if directory.needsConversion, log == nil {
            state = "this member is converting etcd's data, or waiting for the other members to start"
        }
        if isRepairing { state = "this member is repairing its damaged disk" }
        let parts = [isHeld ? nil : state, detail, obstacle].compactMap(\.self)
        return (parts.isEmpty ? "this member is starting" : parts.joined(separator: ": "), isRepairing && !isHeld ? .repairing : .starting)
    }

    /// Where a repair calls this member.
    public func endpoint(of member: Configuration.Member) -> String { check?.endpoint(of: member) ?? member.endpoint }
    /// Names the other clusters that answer at the members' addresses, or count this member as theirs.
    public var rivals: String? { check?.rivals }
    /// Why an automatic restore would wait if all disks were lost now. Only a leader knows.
    public var restoreObstacle: String? { check?.restoreObstacle }
}
