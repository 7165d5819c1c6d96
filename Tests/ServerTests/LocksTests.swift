import Admission
import Base
import GRPC
import Keyspace
@testable import Server
import Testing
import Watch
import Wire

@OnLoop @Suite struct LocksTests {
    func acquire(_ rig: Rig, lease: UInt64) -> Call {
        let call = rig.call(.etcdLock)
        rig.store.locks.acquire(call, "lock", lease: lease, value: nil) { place, _ in call.reply(place.key) }
        return call
    }

    /// The call is sent the token with `held`, or with `waits` and any blocking key.
    func acquireNatively(_ rig: Rig, _ name: Bytes = "lock", lease: UInt64) -> Call {
        let call = rig.call()
        rig.store.locks.acquire(call, Wire.LockRequest(name, lease: lease, value: .data("v"))) {
            call.send(Bytes(utf8: "\($0.isHeld ? "held" : "waits") \($0.token)\($0.blockingKey.map { " \($0)" } ?? "")"))
        }
        return call
    }

    func release(_ rig: Rig, _ key: Bytes) {
        rig.store.locks.release(rig.call(), key) { _ in }
        rig.settle()
    }

    @Test("A lock passes in order of arrival, past a waiter that gave up")
    func order() async throws {
        let rig = try await Rig()
        rig.grant(1, 2, 3, 4)
        let calls = (1...4).map { acquire(rig, lease: $0) }
        rig.settle()
        calls[1].fake.cancel()
        rig.settle()
        #expect(calls.map(\.fake.messages) == [["lock/1"], [], [], []] && rig.keyCount == 3)
        release(rig, "lock/1")
        #expect(calls.map(\.fake.messages) == [["lock/1"], [], ["lock/3"], []])
        #expect(rig.store.ledger.used(.lockWaiters) == 1 && rig.store.ledger.used(.watchers) == 1)
    }

    @Test("A member that stops or is removed ends a waiter with a status that clients retry", arguments: [Failure.stopping, .removed])
    func stopping(failure: Failure) async throws {
        let rig = try await Rig()
        rig.grant(1, 2)
        let calls = (1...2).map { acquire(rig, lease: $0) }
        rig.settle()
        rig.store.endStreams(failure)
        #expect(calls.map(\.fake.status?.code) == [.ok, .unavailable])
    }

    @Test("A call that ends while its key is written leaves no key, but never takes a holder's", arguments: [1, 2] as [UInt64])
    func cancelledEarly(lease: UInt64) async throws {
        let rig = try await Rig()
        rig.grant(1, 2)
        _ = acquire(rig, lease: 1)
        rig.settle()
        let (revision, call) = (rig.store.revision, acquire(rig, lease: lease))
        rig.step()
        call.fake.cancel()
        rig.settle()
        #expect(rig.store.revision > revision && rig.keyCount == 1)
    }

    @Test("A waiter whose lease has ended does not get the lock")
    func expired() async throws {
        let rig = try await Rig()
        rig.grant(1, 2)
        let calls = (1...2).map { acquire(rig, lease: $0) }
        rig.settle()
        rig.store.leases.revoke(rig.call(), 2) { _ in }
        rig.settle()
        release(rig, "lock/1")
        #expect(calls[1].fake.status == Status(.unknown, "mutex: session is expired"))
    }

    @Test("A native wait that breaks keeps its place, and its repeat writes nothing")
    func nativeRepeat() async throws {
        let rig = try await Rig()
        rig.grant(1, 2, 3)
        let calls = (1...3).map { acquireNatively(rig, lease: $0) }
        rig.settle()
        calls[1].fake.cancel()
        rig.settle()
        let again = acquireNatively(rig, lease: 2)
        rig.settle()
        #expect(rig.store.revision == 4 && calls[0].fake.status?.code == .ok)
        release(rig, "lock/1")
        #expect((calls + [again]).map(\.fake.messages) == [["held 2"], ["waits 3"], ["waits 4"], ["waits 3", "held 3"]])
    }

    @Test("A native waiter reports in each progress interval, and so finds that its key was deleted")
    func nativeProgress() async throws {
        let rig = try await Rig()
        rig.grant(1, 2)
        let calls = [acquireNatively(rig, "lock/inner", lease: 1), acquireNatively(rig, lease: 2)]
        for _ in 0..<2_200 { rig.step() }
        // At once, and after five and ten seconds.
        #expect(calls[1].fake.messages == Array(repeating: "waits 3 lock/inner/1", count: 3))
        release(rig, "lock/2")
        for _ in 0..<2_200 { rig.step() }
        #expect(calls[1].fake.status?.code == .notFound && rig.store.queueIndexes.isEmpty)
    }

    @Test("A native call without a name or a living lease is refused", arguments: [("", 1), ("lock", 0), ("lock", 2)] as [(Bytes, UInt64)])
    func nativeRefusals(name: Bytes, lease: UInt64) async throws {
        let rig = try await Rig()
        rig.grant(1)
        let call = acquireNatively(rig, name, lease: lease)
        rig.settle()
        #expect(call.fake.status?.code == (lease == 2 ? .notFound : .invalidArgument) && rig.keyCount == 0)
    }

    @Test("A long queue keeps its order, also if the calls that build its index end")
    func longQueue() async throws {
        let rig = try await Rig()
        // The keys sort in reverse order of arrival.
        let leases = Array((UInt64(0x100)..<0x200).reversed())
        for lease in leases { rig.store.leases.grant(rig.call(), id: lease, ttlMs: 600_000) { _, _ in } }
        rig.settle()
        var calls: [Call] = []
        for batch in [leases[..<200], leases[200...]] {
            let arrivals = batch.map { acquireNatively(rig, lease: $0) }
            try await rig.run { rig.keyCount == batch.endIndex }
            for call in arrivals { call.fake.cancel() }
            calls += batch.map { acquireNatively(rig, lease: $0) }
            try await rig.run { calls.allSatisfy { !$0.fake.messages.isEmpty } }
        }
        for (place, lease) in leases.enumerated() {
            try await rig.run { calls[place].isClosed }
            #expect(calls[place].fake.messages.last == Bytes(utf8: "held \(place + 2)") && calls.count(where: \.isClosed) == place + 1)
            release(rig, Bytes(utf8: "lock/\(String(lease, radix: 16))"))
        }
        #expect(rig.store.queueIndexes.isEmpty && rig.store.ledger.used(.watchers) == 0)
    }

    @Test("An observer hears each leader and each proclamation once")
    func observing() async throws {
        let rig = try await Rig()
        let call = rig.call(.etcdLock)
        rig.store.locks.observe(call, "lock") { leader, _ in call.send(leader.key) }
        rig.settle()
        for key: Bytes in ["lock/1", "lock/2", "lock/1"] { rig.set(key) }
        release(rig, "lock/1")
        #expect(call.fake.messages == ["lock/1", "lock/1", "lock/2"])
    }
}
