import Admission
import Base
import GRPC
import Keyspace
@testable import Server
import Testing
import Watch

@OnLoop @Suite struct LocksTests {
    func acquire(_ rig: Rig, lease: UInt64) -> Call {
        let call = rig.call(.etcdLock)
        rig.store.locks.acquire(call, "lock", lease: lease, value: nil) { place, _ in call.reply(place.key) }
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
