import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

extension EtcdStatus {
    static let sessionExpired = Status(.unknown, "mutex: session is expired")
}

// etcd's Lock service (proto/etcd/lock.proto): what its clients do to lock, done here. Each who wants a lock has a key under its name,
// which a lease keeps; the oldest key holds the lock, and every other one waits for the key before it.
extension Member {
    /// Calls that wait for a lock or an election, or follow one: see `ServerCall.mayTakePlace`.
    private static let mostEtcdWaiters = 10_000
    /// For one request to the store.
    private static let etcdPatience = Interval.seconds(10)
    /// How often a call tries to enter a queue while leaders fail, and to leave one. Both writes are safe to repeat.
    private static let enteringTries = 3
    private static let leavingTries = 20
    /// A queue of at most so many keys is read on the loop.
    private static let shortQueue: UInt64 = 128
    /// Of the lease of a client that names none, as etcd's clients have it.
    private static let etcdSessionMs: UInt64 = 60_000

    func registerEtcdLocks() {
        server.register(etcd: "/v3lockpb.Lock/Lock", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            lock(call, try codec.decodeEtcdLock(message))
        }
        server.register(etcd: "/v3lockpb.Lock/Unlock", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            unlock(call, try codec.decodeEtcdUnlock(message))
        }
    }

    private func lock(_ call: ServerCall, _ wanted: (name: Bytes, lease: UInt64)) {
        call.visit?.note("lock \(wanted.name.brief)")
        answer(call) { [self] () throws(Status) in
            let place = try await enter(wanted.name, value: nil, lease: wanted.lease, by: call.deadline)
            do throws(Status) {
                let revision = try await waitForTurn(place, call)
                return codec.encodeEtcdLock(place.key, etcdHeader(revision: revision))
            } catch {
                leave(place)
                throw error
            }
        }
    }

    private func unlock(_ call: ServerCall, _ key: Bytes) {
        guard !key.isEmpty else { return call.fail(Status(.unknown, "etcdserver: key is not provided")) }
        ask(.write(Command.single(.delete(key: key)).encode(), session: 0, sequence: 0), for: call) { [self] outcome in
            codec.encodeEtcd(etcdHeader(revision: outcome.revision))
        }
    }

    /// Answers a call with what `work` comes to, which is cancelled when the client gives up. A call that never `waits` for another
    /// client is never refused: the waiters may depend on it.
    func answer(_ call: ServerCall, waits: Bool = true, _ work: @escaping () async throws(Status) -> Bytes?) {
        guard !waits || call.mayTakePlace(taken: etcdWaiters, of: Self.mostEtcdWaiters) else {
            return call.fail(EtcdStatus.tooManyRequests)
        }
        if waits {
            etcdWaiters += 1
            call.countAsIdle()
            call.countAsLongLived()
        }
        call.countRequest()
        let task = Visit.$current.withValue(call.visit ?? Visit(call)) {
            Task {
                do throws(Status) {
                    if let message = try await work() { call.reply(message) } else { call.finish() }
                } catch {
                    // etcd's own client, which does this there, gives errors no code.
                    call.fail(Status(.unknown, error.message))
                }
                if waits { etcdWaiters -= 1 }
            }
        }
        call.onCancel = { task.cancel() }
    }

    /// Who waits for a lock or an office, or has it.
    struct EtcdPlace: Sendable {
        var name: Bytes
        var key: Bytes
        var lease: UInt64
        /// The revision that created the key.
        var created: UInt64
        /// The revision in which this call wrote the key.
        var revision: UInt64

        /// The key is there from an earlier call.
        var isRepeat: Bool { created < revision }
    }

    /// Each waiter compares the keys of its queue again and again: 9,000 waiters with 64 KiB kept other writes waiting for 12 s.
    private static let longestLockName = 1 << 10

    /// Makes the key, unless it is there: one lease has one place. A repeat writes the key again, so that no earlier call can `leave`
    /// that place. A nil `value` keeps the key's value.
    func enter(_ name: Bytes, value: Bytes?, lease: UInt64, by deadline: Instant?) async throws(Status) -> EtcdPlace {
        guard name.count <= Self.longestLockName else {
            throw Status(.invalidArgument, "the name of a lock or an election has at most \(Self.longestLockName) bytes")
        }
        let lease = try await sessionLease(lease)
        let key = name.appending("/").appending(Bytes(utf8: String(lease, radix: 16)))
        let make = Operation.setLeased(key: key, value: .data(value ?? Bytes()), lease: .granted(id: lease))
        let rewrite = Operation.put(KeyPut(key, value.map { .data($0) }, lease: nil, wantsBefore: true))
        let entering = Transaction(if: [Condition(.key(key), .equal, .created(0))], [make], otherwise: [rewrite])
        let outcome = try await write(entering, by: deadline ?? .never, tries: Self.enteringTries)
        var place = EtcdPlace(name: name, key: key, lease: lease, created: outcome.revision, revision: outcome.revision)
        if case .transaction(let results, _) = outcome.result, case .put(let before?)? = results.first { place.created = before.created }
        return place
    }

    /// Grants a lease for a client that names none.
    func sessionLease(_ named: UInt64) async throws(Status) -> UInt64 {
        guard named == 0 else { return named }
        let granted = try await etcdOutcome(.grantLease(ttlMs: Self.etcdSessionMs))
        do { return try granted.lease().id } catch { throw Status(etcd: error) }
    }

    /// Gives back the store's revision when there is no older key.
    func waitForTurn(_ place: EtcdPlace, _ call: ServerCall) async throws(Status) -> UInt64 {
        while !Task.isCancelled {
            let (next, revision) = try await look(at: place.name, for: call) { queue throws(Status) in
                guard queue.contains(where: { $0.key == place.key && $0.created == place.created }) else { throw EtcdStatus.sessionExpired }
                return queue.filter { $0.created < place.created }.max { $0.created < $1.created }
            }
            guard let next else { return revision }
            _ = try await nextChanges(of: WatchRequest(.key(next.key), only: .delete), after: revision, as: user(of: call))
        }
        throw Status(.cancelled)
    }

    /// Waits for changes, also while there is no leader. Returns none when the watch ends for another reason, such as a compaction.
    func nextChanges(of request: WatchRequest, after revision: UInt64, as user: Caller) async throws(Status) -> [KeyChange] {
        var revision = revision
        while let news = try await nextNews(of: request, after: revision, as: user) {
            guard news.ending == .leaderless, !node.replica.lagsByDisk else { return news.changes }
            revision = news.revision
        }
        return []
    }

    /// The first news with changes or an ending.
    private func nextNews(of request: WatchRequest, after revision: UInt64, as user: Caller) async throws(Status) -> WatchNews? {
        let watch: KeyWatch
        do {
            watch = try await self.watch(request, from: revision + 1, within: Self.etcdPatience, as: user)
        } catch {
            throw Status(etcd: error)
        }
        defer { leave(watch) }
        while !Task.isCancelled {
            // The call's client gives up on the loop's thread, where this runs, too.
            let news = await withTaskCancellationHandler {
                await next(watch)
            } onCancel: {
                watch.end()
            }
            guard let news else { return nil }
            if let first = news.first(where: { !$0.changes.isEmpty || $0.ending != nil }) { return first }
        }
        throw Status(.cancelled)
    }

    /// Deletes the key of a call that failed, unless a later call has written it. If no try reaches a leader, the key goes with its lease.
    func leave(_ place: EtcdPlace) {
        let isOwn = Condition(.key(place.key), .equal, .modified(place.revision))
        var leaving = Operation.delete(key: place.key)
        if place.isRepeat {
            // The earlier call may have told its client that it holds the lock. So the oldest key stays.
            let isOldest = Condition(.prefix(place.name.appending("/")), .greater, .created(place.created - 1))
            leaving = .transact(Transaction(if: [isOldest], [], otherwise: [leaving]))
        }
        let request = Command.transaction(Transaction(if: [isOwn], [leaving]))
        etcdWaiters += 1
        // The first try starts at once: this member may be about to stop.
        Task.immediate { [self] in
            defer { etcdWaiters -= 1 }
            for tries in 1...Self.leavingTries {
                guard case .failed = await submitAsMember(request, within: Self.etcdPatience), !isStopping else { return }
                do { try await Task.sleep(for: .milliseconds(500 * tries)) } catch { return }
            }
        }
    }

    /// Repeats the write when a leader fails, but sends none after its client has gone: a late write would take the client's place in
    /// the queue from a newer call.
    private func write(_ entering: Transaction, by deadline: Instant, tries: Int) async throws(Status) -> Outcome {
        guard !Task.isCancelled, loop.now < deadline else { throw EtcdStatus.timedOut }
        do {
            return try await transact(entering, sendBy: deadline)
        } catch {
            guard tries > 1, error == EtcdStatus.leaderFailed else { throw error }
            return try await write(entering, by: deadline, tries: tries - 1)
        }
    }

    func transact(_ transaction: Transaction, sendBy: Instant = .never) async throws(Status) -> Outcome {
        try await etcdOutcome(.write(Command.transaction(transaction).encode(), session: 0, sequence: 0), sendBy: sendBy)
    }

    private func etcdOutcome(_ request: LocalRequest, sendBy: Instant = .never) async throws(Status) -> Outcome {
        // The call's line of the audit trail is written already, without this write.
        guard !Task.isCancelled else { throw Status(.cancelled) }
        let outcome: Outcome
        do { outcome = try await submitted(request, within: Self.etcdPatience, sendBy: sendBy).result.outcome.get() } catch {
            throw Status(etcd: error)
        }
        if case .failed(let failure) = outcome.result { throw Status(etcd: failure) }
        return outcome
    }

    /// Picks one of those who wait for a lock or an office, or have it. The version of the store is let go before anybody waits.
    func look(
        at name: Bytes, for call: ServerCall, _ pick: @escaping @Sendable ([KeyEntry]) throws(Status) -> KeyEntry?
    ) async throws(Status) -> (picked: KeyEntry?, revision: UInt64) {
        let keys = KeyRange.prefix(name.appending("/"))
        // A scan would wait behind other clients' scans.
        let short = Command.single(.range(RangeQuery(keys, limit: Self.shortQueue)))
        let outcome: Outcome
        do { outcome = try await submit(.read(short, .linearizable), within: Self.etcdPatience).outcome.get() } catch {
            throw Status(etcd: error)
        }
        if case .single(.range(let page)) = outcome.result, !page.hasMore { return (try pick(page.entries), outcome.revision) }
        let found: Result<(KeyEntry?, UInt64), Status> = await withCheckedContinuation { continuation in
            scan(for: call, .read(keys), .local) { keyspace, _ in
                var scan = KeyScan(keys)
                let queue = keyspace.entries(&scan, maxKeys: .max, maxBytes: .max)
                return Result<(KeyEntry?, UInt64), Status> { () throws(Status) in (try pick(queue), keyspace.revision) }
            } then: {
                continuation.resume(returning: $0.mapError { Status(etcd: $0) }.flatMap { $0 })
            }
        }
        return try found.get()
    }
}
