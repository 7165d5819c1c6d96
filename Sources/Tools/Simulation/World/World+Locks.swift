import Admission
@_spi(Sabotage) import Base
import Keyspace
import Node
@_spi(Sabotage) import Replica
@_spi(Sabotage) import Watch

/// A client that takes one lock again and again, and the member's end of its call.
final class Contender {
    let number: Int
    var dice: SplitMix64
    /// 0: it has none.
    var lease: UInt64 = 0
    var holdsLock = false
    /// The member of its call; 0: none.
    var member = 0
    /// Counts its calls. What comes late for an earlier one is not heard.
    var call = 0
    var lock: LockContender?
    var wait: ChangeWait?
    /// Since when its member has known that no key is before its own.
    var dueSince: UInt64?
    /// A native contender keeps its place, and treats every queue as a long one.
    var isNative: Bool { number >= 2 }
    /// This one is granted its lease as it joins the queue.
    var bringsLease: Bool { number == 3 }
    var contention = Contention()
    var index = QueueIndex()
    var isNewcomer = false

    init(number: Int, _ plan: Plan) { (self.number, dice) = (number, SplitMix64(seed: Stream.locks.seed(of: plan.seed, number))) }
}

/// A request of a contender's call.
enum LockRequest {
    case grant, enter, look
    /// The next step of a `Contention`.
    case contend
}

// Clients that contend for a lock. The members carry out what `LockContender` and `ChangeWait` decide, as `LockWaiter` does.
extension World {
    static let lockPrefix: Bytes = "m/"

    /// A contender does what is next. Its lease outlasts the run, unless it is revoked.
    func act(_ contender: Contender) {
        if contender.member > 0 { return review(contender) }
        let member = members[anyone(&contender.dice) - 1]
        guard member.isUp, member.process != nil else { return }
        if contender.bringsLease { return contend(contender, at: member) }
        // A holder that has lost the response calls again.
        if exchange(&contender.holdsLock, with: false), let key = contender.lock?.key, contender.dice.next(below: 4) > 0 {
            return ask(member, write(.single(.delete(key: key))), for: .nobody, until: member.clock.instant(at: now) + .seconds(1))
        }
        contender.member = member.number
        contender.lock = nil
        guard contender.lease != 0 else { return ask(.grantLease(ttlMs: 3_600_000), .grant, for: contender) }
        var lock = LockContender(prefix: Self.lockPrefix, lease: contender.lease, value: nil, keepsPlace: contender.isNative)
        lock.sabotage = plan.replicaLimits.sabotage
        contender.lock = lock
        contender.isNewcomer = true
        ask(write(lock.entering), .enter, for: contender)
    }

    /// A waiter gets the lock soon after its turn has come. Before that it may give up, or lose its lease.
    private func review(_ contender: Contender) {
        let member = members[contender.member - 1]
        guard contender.wait != nil, let lock = contender.lock, let revision = member.process?.node.replica.revision else { return }
        guard oracle.lockQueue.holder(at: revision).map({ $0.created < lock.created }) == true else {
            let since = max(contender.dueSince ?? now, member.resumedAt)
            contender.dueSince = since
            if !member.isPaused, now > since + 1_000_000_000 {
                report("lock", member, "lets \(lock.key) wait although no key is before it")
            }
            return
        }
        switch contender.dice.next(below: directory.contains(member.number) ? 16 : 1) {
        case 0: endCall(of: contender)
        case 1: ask(member, .revokeLease(lock.lease), for: .nobody, until: member.clock.instant(at: now) + .seconds(1))
        default: break
        }
    }

    func endCall(of contender: Contender) {
        let member = members[contender.member - 1]
        if let wait = contender.wait.take() { endWatch(wait.id, at: member) }
        if let lock = contender.lock, lock.revision > 0, !contender.holdsLock, !lock.keepsPlace, member.isUp {
            var request = Request(id: RequestID(member.calls.add(.nobody)), caller: .member, body: write(lock.leaving))
            request.isUrgent = true
            member.input.turn.requests.append(request)
            wake(member)
        }
        (contender.member, contender.call, contender.dueSince) = (0, contender.call + 1, nil)
    }

    private func write(_ command: Command) -> Request.Body { .write(command.encode(), session: 0, sequence: 0) }

    func ask(_ body: Request.Body, _ request: LockRequest, for contender: Contender) {
        let member = members[contender.member - 1]
        ask(
            member, body, for: .contender(contender.number, call: contender.call, request),
            until: member.clock.instant(at: now) + .seconds(2))
    }

    func look(for contender: Contender) {
        ask(.read(.single(.range(RangeQuery(.prefix(Self.lockPrefix)))), .linearizable), .look, for: contender)
    }

    // MARK: What they hear

    func give(_ result: Answer.Result, to contender: Contender, call: Int, _ request: LockRequest, _ member: Machine) {
        guard contender.call == call else { return }
        if case .failed(let failure) = result, request == .enter, var lock = contender.lock, lock.entersAgain(after: failure) {
            contender.lock = lock
            return ask(write(lock.entering), .enter, for: contender)
        }
        guard case .outcome(let outcome) = result else { return endCall(of: contender) }
        if request == .contend { return advance(contender, by: outcome, member) }
        switch outcome.result {
        case .transaction:
            contender.lock.update { $0.noteEntered(outcome) }
            return contender.lock?.wasFree == true ? grant(contender, at: outcome.revision, member) : look(for: contender)
        case .single(.range(let page)): return takeTurn(contender, among: page.entries, at: outcome.revision, member)
        case .lease(let lease): contender.lease = lease.id
        default: if !outcome.isOutOfSpace { contender.lease = 0 }
        }
        endCall(of: contender)
    }

    private func takeTurn(_ contender: Contender, among keys: [KeyEntry], at revision: UInt64, _ member: Machine) {
        guard let lock = contender.lock else { return }
        let isNewcomer = exchange(&contender.isNewcomer, with: false)
        let lookup: QueueIndex.Lookup = { key in keys.first { $0.key == key } }
        switch contender.isNative ? lock.turn(by: &contender.index, isNewcomer: isNewcomer, in: lookup) : lock.turn(among: keys) {
        case nil:
            contender.index = QueueIndex(keys, under: Self.lockPrefix, at: revision, capacity: contender.dice.oneIn(2) ? 1 : 3)
            contender.index.sabotage = plan.replicaLimits.sabotage
            look(for: contender)
        case .expired:
            if contender.bringsLease { contender.contention.phase = .idle }
            endCall(of: contender)
        case .waits(let request, _):
            let id = WatchID(listeners.add(.contender(contender)))
            var wait = ChangeWait(id, request, by: .anonymous, client: .member, limit: contender.isNative ? .seconds(2) : nil)
            wait.sabotage = plan.replicaLimits.sabotage
            contender.wait = wait
            tell(member, wait.begin(after: revision))
        case .holds: grant(contender, at: revision, member)
        }
    }

    /// The lock is granted only to the oldest key. So it has one holder at a time, and waiters get it in order.
    func grant(_ contender: Contender, at revision: UInt64, _ member: Machine) {
        guard let lock = contender.lock else { return }
        note(member.number, "grants the lock to \(lock.key) at revision \(revision)")
        let holder = oracle.lockQueue.holder(at: revision)
        if holder?.key != lock.key || holder?.created != lock.created {
            report("lock", member, "grants the lock to \(lock.key) at revision \(revision), when \(holder?.key ?? "nobody") holds it")
        }
        contender.holdsLock = true
        endCall(of: contender)
    }

    func give(_ news: WatchNews, to contender: Contender, _ member: Machine) {
        switch contender.wait?.hear(news) {
        case .wait, nil: break
        case .forbidden: endCall(of: contender)
        case .over:
            (contender.wait, contender.dueSince) = (nil, nil)
            endWatch(news.watchers[0], at: member)
            look(for: contender)
        }
    }
}

/// The keys under the lock's name, by the log.
struct LockRecord {
    /// Oldest first.
    private var places: [(key: Bytes, created: UInt64, deleted: UInt64)] = []

    mutating func note(_ change: DigestedChange, at revision: UInt64) {
        guard change.key.count > 2, change.key[0] == UInt8(ascii: "m") else { return }
        if change.before == 0, change.now != 0 { places.append((change.key, revision, .max)) }
        if change.before != 0, change.now == 0, let place = places.lastIndex(where: { $0.key == change.key }) {
            places[place].deleted = revision
        }
    }

    /// The last revision that created the key.
    func creation(of key: Bytes) -> UInt64? { places.last { $0.key == key }?.created }

    func holder(at revision: UInt64) -> (key: Bytes, created: UInt64)? {
        places.first { $0.created <= revision && revision < $0.deleted }.map { ($0.key, $0.created) }
    }
}
