import Admission
import Base
import GRPC
import Keyspace
@testable import Server
import Testing
import Watch

@OnLoop @Suite struct WatchesTests {
    /// The call is sent the changed keys.
    func watch(_ rig: Rig, onEncode: @escaping () -> Void = {}) -> Call {
        let call = rig.call()
        rig.store.watch(call, WatchRequest(.prefix("")), from: 0) { shared in
            let keys = shared.encoded(as: .native) { news in
                if !news.changes.isEmpty { onEncode() }
                return news.changes.map(\.key)
            }
            keys.forEach(call.send)
        }
        rig.settle()
        return call
    }

    @Test("News is encoded once for all who hear it")
    func sharing() async throws {
        let rig = try await Rig()
        var encodings = 0
        let calls = (0..<3).map { _ in watch(rig) { encodings += 1 } }
        rig.set("a")
        #expect(encodings == 1 && calls.allSatisfy { $0.fake.messages == ["a"] })
    }

    @Test("A progress request finds the last change of its keys, or that they are compacted")
    func progress() async throws {
        let rig = try await Rig()
        for key: Bytes in ["a/1", "a/2", "b", "b"] { rig.set(key) }
        func ask(_ keys: KeyRange, after known: UInt64) -> Call {
            let call = rig.call()
            rig.store.progress(call, of: keys, after: known) { call.reply(Bytes(utf8: "\($0) \($1)")) }
            return call
        }
        let calls = [0, 2, 3, 5].map { ask(.prefix("a/"), after: $0) } + [ask(.key("a/1"), after: 0)]
        rig.settle()
        #expect(calls.map(\.fake.messages) == [["5 3"], ["5 3"], ["5 0"], ["5 0"], ["5 2"]])
        rig.store.compact(rig.call(), to: 5) { _, _ in }
        rig.settle()
        let late = ask(.prefix("a/"), after: 2)
        rig.settle()
        #expect(late.fake.status?.code == .outOfRange && rig.store.ledger.used(.watchers) == 0)
    }

    @Test("A watcher without room is sent nothing, and later gets each change once")
    func pausing() async throws {
        let rig = try await Rig()
        let call = watch(rig)
        rig.set("a")
        call.fake.hasRoom = false
        rig.set("b")
        rig.set("c")
        #expect(call.fake.messages == ["a"])
        call.fake.hasRoom = true
        rig.set("d")
        #expect(call.fake.messages == ["a", "b", "c", "d"])
    }

    @Test("A watch that ends in the turn of its changes is told no progress beyond what it was sent")
    func lastProgress() async throws {
        let rig = try await Rig()
        rig.set("a")
        rig.store.endStreams(.removed)
        let call = rig.call()
        var heard: [WatchNews] = []
        rig.store.watch(call, WatchRequest(.prefix("")), from: 2) { if !call.isClosed { heard.append($0.news) } }
        rig.settle()
        #expect(call.isClosed && heard.first?.changes.map(\.key) == ["a"])
    }

    @Test("The first clients of a new cluster get a watch and a revision")
    func founding() async throws {
        let rig = try await Rig(isFounded: false)
        let call = rig.call()
        var (revisions, hasBegun) = ([UInt64](), false)
        rig.store.watch(call, WatchRequest(.prefix("")), from: 2, began: { hasBegun = true }, send: { _ in })
        rig.store.latestRevision(rig.call(.etcd)) { revisions.append($0) }
        rig.store.read(rig.call(.etcd), .single(.get(key: "a")), .linearizable) { outcome, _ in revisions.append(outcome.revision) }
        try await rig.run { revisions.count == 2 && (hasBegun || call.isClosed) }
        #expect(revisions == [1, 1] && call.fake.status == nil)
    }

    @Test("At the limit the newcomer is refused, and a watcher that leaves frees its place")
    func limit() async throws {
        let rig = try await Rig(limits: [.watchers: 2])
        let calls = (0..<3).map { _ in watch(rig) }
        #expect(calls.map(\.fake.status?.code) == [nil, nil, .resourceExhausted])
        #expect(calls[2].fake.status?.message.contains("2 watchers") == true)
        calls[0].fake.cancel()
        #expect(!watch(rig).isClosed)
        rig.store.endStreams(.stopping)
        #expect(calls[1].fake.status?.code == .unavailable && rig.store.ledger.used(.watchers) == 0)
        #expect(watch(rig).fake.status?.code == .unavailable)
    }
}
