@_spi(Sabotage) import Base
import Consensus
import Node

// A force or a rebuild leaves members behind, and one of them may have been forced or rebuilt too. Neither configuration then names the
// other. So the member asks its former members as well, unless it has moved, as a clone has. No rule waits for these answers.
extension Evidence {
    private var formerSelf: Configuration.Member? { record.formerMembers.first { $0.id == own.id } }

    /// The former members whose names and addresses no present member has.
    private var leftBehind: [Configuration.Member] {
        record.formerMembers.filter { former in
            former.id != own.id && !own.configuration.members.contains { $0.name == former.name || $0.sharesAddress(with: former) }
        }
    }

    /// Whether this member runs where it ran before. Not every member can call itself, so without an answer the flags decide.
    private var hasStayed: Bool {
        guard let formerSelf, let contact = formerRoster.contacts.first(where: { $0.endpoints == formerSelf.endpoints }) else {
            return false
        }
        guard let hello = contact.hello else { return contact.outcome != nil && formerSelf.address.endpointAddress == "\(outset.address)" }
        return hello.cluster == cluster && hello.from == own.id
    }

    /// The former members that may still need to join.
    var formerNames: [String] { hasStayed ? leftBehind.map(\.name) : [] }

    mutating func askFormerMembers() -> [StartOrder] {
        guard let formerSelf, limits.sabotage != .formerMembersUnasked else { return [] }
        let others = formerSelf.sharesAddress(with: own.hello) ? leftBehind : []
        let asked = others.isEmpty ? [] : [formerSelf] + (hasStayed ? others : [])
        formerRoster.expect(asked.map { ($0.name, $0.endpoints) })
        return formerRoster.calls(now: now).map {
            .greet(StartCall(name: $0.name, endpoint: $0.endpoint, purpose: .formerMember), greeting)
        }
    }

    /// A relative is then asked like any other member. An unrelated cluster has only taken over the address.
    mutating func heardFromFormerMember(_ outcome: Result<Hello, CallFailure>, to call: StartCall) {
        let pause = now < outset.at + limits.urgency ? Interval.seconds(1) : Self.rivalPause
        guard let answer = formerRoster.heard(outcome, to: call, now: now, pause: pause), answer.hello.from != own.id else { return }
        guard answer.cluster != 0, answer.cluster != cluster, hasSameOwner(answer), isRelative(answer), hasStayed else { return }
        roster.mention((answer.name, [answer.endpoint]), until: now + Self.callersKept)
    }
}
