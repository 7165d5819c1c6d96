import Base
import Consensus
import Node

// Every member that the data records may have been replaced since. The group's name leads to the present ones.
extension Evidence {
    /// Between two calls of a member that only looks for a rival. It is shorter than `callersKept`.
    static let rivalPause = Interval.seconds(5)

    /// Every known member has answered, and the group's name leads to no other.
    var haveAllAnswered: Bool { roster.haveAllAnswered && group.haveAllCallsEnded }

    private var isAtRest: Bool { activity.isAwake && own.node.isSettled }

    mutating func askGroup() -> [StartOrder] {
        guard group.name != nil else { return [] }
        var search = group
        let orders = search.orders(now: now, isWanted: !isAtRest || own.node.isLeader) { greeting }
        group = search
        return orders
    }

    mutating func resolved(_ addresses: [HostPort]?) { group.resolved(addresses, now: now) }

    /// The member that has answered is then asked at its own address, like any other.
    mutating func heardAtGroup(_ outcome: Result<Hello, CallFailure>, to call: StartCall) {
        let pause = isAtRest ? Self.rivalPause : Interval.seconds(1)
        guard let answer = group.heard(outcome, to: call, now: now, pause: pause), answer.cluster != 0, hasSameOwner(answer) else { return }
        let hello = answer.hello
        guard Configuration.isName(hello.name), HostPort(hello.address) != nil, !hello.sharesAddress(with: own.hello) else { return }
        guard hello.from != own.id else { return }
        roster.mention((hello.name, hello.endpoints), until: now + Self.callersKept)
    }

    /// The address that a member keeps when it sets its data aside. Nil if its list has the witness.
    func wayBack(through witness: PeerAnswer) -> Destination? {
        let isListed = settings.founders.contains { $0.name == witness.hello.name && $0.sharesAddress(with: witness.hello) }
        return isListed ? nil : Destination(cluster: witness.cluster, endpoint: witness.endpoint, role: nil)
    }
}
