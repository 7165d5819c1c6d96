import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

// A few bytes can ask for a tenth of a second of work. Such calls wait in a `CallQueue` before the replica sees them.
extension Member {
    /// From so many keys on a read is costly.
    private static let costlyRead = 200
    /// A write takes a place for every so many keys, and keeps them until it is committed. So a slow disk holds back only the costliest.
    private static let keysPerPlace = 4_000
    static let mostPlacesOfWrite = 25

    func ask(reading command: Command, _ freshness: Freshness, by call: ServerCall, for waiter: PendingCalls.Waiter) {
        if case .transaction(let transaction) = command { call.noteDecodedRequest(bytes: transaction.stepBytes) }
        let isCostly = node.replica.keys(seenBy: command, most: Self.costlyRead) == Self.costlyRead
        guard isCostly else { return ask(.read(command, freshness), by: call, for: waiter) }
        becomeFresh(freshness, for: call, orTell: waiter) { [self] in
            costlyReads.enter(call, work: { [self] in ask(.read(command, .local), by: call, for: .queued(costlyReads, waiter)) })
        }
    }

    /// 0 for a cheap write.
    func places(ofWrite command: Command) -> Int {
        node.replica.keys(seenBy: command, most: Self.mostPlacesOfWrite * Self.keysPerPlace) / Self.keysPerPlace
    }

    /// A cheap write waits behind the costly ones of its session. Otherwise it would move the session's window past them.
    func ask(write body: Request.Body, places: Int, by call: ServerCall, for waiter: PendingCalls.Waiter) {
        let session = body.sessionID.map { CallQueue.Session(id: $0, caller: call.caller) }
        guard places > 0 || costlyWrites.holdsCall(of: session) else { return ask(body, by: call, for: waiter) }
        var refusal = Failure.tooManyWaiting
        // It may repeat a write that was applied.
        if session != nil { refusal.notApplied = false }
        let (arrival, waiter) = (loop.now, PendingCalls.Waiter.queued(costlyWrites, waiter, places: places))
        costlyWrites.enter(
            call, in: session, places: places, refusal: refusal,
            work: { [self] in ask(body, by: call, sendBy: endOfLeaderWait(arrival: arrival), for: waiter) })
    }

    /// Time in the queue without a leader counts as waiting for one. Otherwise queued writes would be refused a few at a time.
    func endOfLeaderWait(arrival: Instant) -> Instant {
        leaderlessSince.map { max($0, arrival) + options.replicaLimits.leaderWait } ?? .never
    }

    /// Goes on when a local read is fresh enough. So no call holds a place while it waits for a leader.
    private func becomeFresh(_ freshness: Freshness, for call: ServerCall, orTell waiter: PendingCalls.Waiter, _ goOn: @escaping () -> Void)
    {
        guard freshness != .local else { return goOn() }
        call.countRequest()
        let barrier = PendingCalls.Waiter.then { [self] result in
            if case .failed = result { give(Answer(id: RequestID(0), result: result), to: waiter) } else { goOn() }
        }
        input.turn.requests.append(
            Request(id: calls.add(barrier), deadline: call.deadline ?? .never, caller: .member, body: .read(.single(.ping), freshness)))
    }

    /// Lends a version of the store to `work`, on a thread where nobody waits for it. `goOn` is called once.
    func scan<Found: Sendable>(
        for call: ServerCall, _ right: Right, _ freshness: Freshness = .linearizable,
        _ work: @escaping @Sendable (FrozenKeyspace, Wire.Etcd.Header) -> Found, then goOn: @escaping (Result<Found, Failure>) -> Void
    ) {
        func end(_ result: Result<Found, Failure>) {
            scans.leave()
            goOn(result)
        }
        let waiter = PendingCalls.Waiter.then { [self] answer in
            switch answer.frozen {
            case .failure(let failure): end(.failure(failure))
            case .success(let keyspace):
                let (header, loan) = (etcdHeader(revision: keyspace.revision), Loan(keyspace))
                if !loop.work({ work(loan.take(), header) }, then: { end(.success($0)) }) { end(.failure(.tooManyWaiting)) }
            }
        }
        let refused = PendingCalls.Waiter.then { if case .failed(let failure) = $0 { goOn(.failure(failure)) } }
        becomeFresh(freshness, for: call, orTell: refused) { [self] in
            scans.enter(call) {
                goOn(.failure(.callEnded))
            } work: { [self] in
                ask(.freeze(.local, for: right), by: call, for: waiter)
            }
        }
    }

    /// Answers a call with what `encode` makes of a version of the store.
    func read(
        for call: ServerCall, _ right: Right, _ encode: @escaping @Sendable (FrozenKeyspace, Wire.Etcd.Header) throws(Status) -> Bytes
    ) {
        scan(for: call, right) { keyspace, header in
            Result<Bytes, Status> { () throws(Status) in try encode(keyspace, header) }
        } then: { result in
            switch result {
            case .success(.success(let message)): call.reply(message)
            case .success(.failure(let status)): call.fail(status)
            case .failure(let failure): call.fail(Dismissal(failure: failure))
            }
        }
    }
}

extension Request.Body {
    var sessionID: UInt64? { if case .propose(let proposal, _) = self, proposal.sessionID != 0 { proposal.sessionID } else { nil } }
}

extension Failure {
    static let callEnded = Failure(.unavailable, "the call has ended")
}

/// Carries a version of the store to another thread, which is then the one to free it.
private final class Loan: @unchecked Sendable {
    private var keyspace: FrozenKeyspace?

    init(_ keyspace: FrozenKeyspace) { self.keyspace = keyspace }

    func take() -> FrozenKeyspace {
        guard let keyspace = keyspace.take() else { preconditionFailure("a loan is taken once") }
        return keyspace
    }
}
