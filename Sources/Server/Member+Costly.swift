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

    func ask(reading command: Command, _ freshness: Freshness, by call: ServerCall, for waiter: PendingCalls.Waiter) {
        if case .transaction(let transaction) = command { call.noteDecodedRequest(bytes: transaction.stepBytes) }
        guard isCostly(read: command) else { return ask(.read(command, freshness), by: call, for: waiter) }
        becomeFresh(freshness, for: call, orTell: waiter) { [self] in
            let queued = PendingCalls.Waiter.queued(costlyReads, waiter)
            costlyReads.enter(call, of: client(of: call), work: { [self] _ in ask(.read(command, .local), by: call, for: queued) })
        }
    }

    /// A request of the gateway takes the same turns.
    func ask(_ body: Request.Body, writing command: Command?, by call: LocalCall, of visit: Visit?, deadline: Instant) {
        if case .read(let command, let freshness) = body, isCostly(read: command) {
            // Only a read that was asked as a local one tells its age.
            let waiter: PendingCalls.Waiter =
                freshness == .local ? .local(call) : .then { call.answer(Answer(id: RequestID(0), result: $0)) }
            becomeFresh(freshness, by: deadline, orTell: waiter) { [self] in
                costlyReads.enter(call, of: client(of: visit)) { [self] _ in
                    ask(.read(command, .local), of: visit, deadline: deadline, for: .queued(costlyReads, waiter))
                }
            }
        } else if let write = costlyWrite(body, command, of: visit?.caller ?? .anonymous) {
            enqueue(write, by: call, of: visit, deadline: deadline)
        } else {
            ask(body, of: visit, deadline: deadline, for: .local(call))
        }
    }

    func ask(_ body: Request.Body, of visit: Visit?, deadline: Instant, for waiter: PendingCalls.Waiter) {
        let id = ask(body, deadline: deadline, as: visit?.caller ?? .anonymous, for: waiter)
        tracer?.traceparents[id] = visit?.trace?.traceparent
    }

    func client(of call: ServerCall) -> CallQueue.Client { client(call.caller, at: call.visit?.peer ?? call.peerAddress) }

    func client(of visit: Visit?) -> CallQueue.Client { client(visit?.caller ?? .anonymous, at: visit?.peer ?? "") }

    private func client(_ caller: Caller, at peer: String) -> CallQueue.Client {
        .init(party: node.replica.isAuthOn ? .user(node.replica.auth.userID(of: caller)) : .host(peer.withoutPort), connection: peer)
    }

    private func isCostly(read command: Command) -> Bool { node.replica.keys(seenBy: command, most: Self.costlyRead) == Self.costlyRead }

    private func becomeFresh(_ freshness: Freshness, for call: ServerCall, orTell waiter: PendingCalls.Waiter, _ goOn: @escaping () -> Void)
    {
        if freshness != .local { call.countRequest() }
        becomeFresh(freshness, by: call.deadline ?? .never, orTell: waiter, goOn)
    }

    /// Goes on when a local read is fresh enough. So no call holds a place while it waits for a leader.
    private func becomeFresh(_ freshness: Freshness, by deadline: Instant, orTell waiter: PendingCalls.Waiter, _ goOn: @escaping () -> Void)
    {
        guard freshness != .local else { return goOn() }
        let barrier = PendingCalls.Waiter.then { [self] result in
            if case .failed = result { give(Answer(id: RequestID(0), result: result), to: waiter) } else { goOn() }
        }
        input.turn.requests.append(
            Request(id: calls.add(barrier), deadline: deadline, caller: .member, body: .read(.single(.ping), freshness)))
    }

    /// Users take turns at postponed work. Without authentication, connections do.
    func postpone(for call: ServerCall, _ work: @escaping () -> Void) {
        if node.replica.isAuthOn { postpone(for: call.caller, work) } else { loop.postpone(for: call.peerAddress, work) }
    }

    func postpone(for caller: Caller, _ work: @escaping () -> Void) { loop.postpone(for: node.replica.auth.userID(of: caller), work) }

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
            scans.enter(call, of: client(of: call)) {
                goOn(.failure(.callEnded))
            } work: { [self] _ in
                ask(.freeze(.local, for: right), by: call, for: waiter)
            }
        }
    }

    /// Answers a call with what `encode` makes of a version of the store.
    func read(
        for call: ServerCall, _ right: Right, freshness: Freshness = .linearizable,
        _ encode: @escaping @Sendable (FrozenKeyspace, Wire.Etcd.Header) throws(Status) -> Bytes
    ) {
        scan(for: call, right, freshness) { keyspace, header in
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
