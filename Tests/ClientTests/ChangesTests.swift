import Base
import Client
import EventLoop
import FakeMember
import Foundation
import GRPC
import Keyspace
import TestSupport
import Testing
import Wire

@Suite("A client that follows changes", .timeLimit(.minutes(1)))
struct ChangesTests {
    private static func change(_ key: Bytes, _ revision: UInt64) -> KeyChange {
        KeyChange(key: key, revision: revision, now: KeyEntry(key: key, value: .data("v"), created: 1, modified: revision, version: 1))
    }

    private static func told(_ revision: UInt64, _ changes: (Bytes, UInt64)...) -> FakeWatches.Step {
        .tell(Wire.WatchMessage(revision: revision, changes: changes.map { change($0.0, $0.1) }))
    }

    /// The keys of the next `count` changes.
    private func keys(_ count: Int, _ changes: inout Changes.Iterator) async throws -> [Bytes] {
        var keys: [Bytes] = []
        while keys.count < count, let change = try await changes.next() { keys.append(change.key) }
        return keys
    }

    @Test(
        "It goes on with another member where the first one stopped, however that was: no change is missing, and none comes twice",
        arguments: [FakeWatches.Step.end(Status(.unavailable, "shutting down")), .end(.ok), nil])
    func goesOn(ending: FakeWatches.Step?) async throws {
        let members = [try await FakeMember(name: "n1"), try await FakeMember(name: "n2")]
        defer { members.forEach { $0.stop() } }
        // Revision 6 comes in two parts, of which the first member tells one.
        let first = [Self.told(3), Self.told(5, ("a", 4), ("b", 5)), Self.told(5, ("c", 6))]
        if let ending {
            members[0].watches.next(first[0], first[1], first[2], ending)
        } else {
            members[0].watches.next(first[0], first[1], first[2])
        }
        members[1].watches.next(Self.told(5), Self.told(5, ("c", 6)), Self.told(6, ("d", 6)), Self.told(9, ("e", 8)))
        let client = Client.of(members) { if ending == nil { $0.watchSilence = .seconds(2) } }
        var changes = client.changes(of: .prefix(""), from: 4).makeAsyncIterator()
        #expect(try await keys(5, &changes) == ["a", "b", "c", "d", "e"])
        #expect(members[0].watches.requests.map(\.from) == [4])
        #expect(members[1].watches.requests.map(\.from) == [6])
        await client.close()
    }

    @Test("It leaves a frozen member by a ping, without waiting for a progress report")
    func frozenMember() async throws {
        let members = [try await FakeMember(name: "n1"), try await FakeMember(name: "n2")]
        defer { members.forEach { $0.stop() } }
        members[0].watches.next(Self.told(4, ("a", 4)))
        members[1].watches.next(Self.told(5, ("b", 5)))
        let client = Client.of(members) { $0.lifeSignTimeout = .seconds(1) }
        var changes = client.changes(of: .prefix(""), from: 4).makeAsyncIterator()
        #expect(try await keys(1, &changes) == ["a"])
        let thaw = members[0].freeze()
        defer { thaw.signal() }
        #expect(try await keys(1, &changes) == ["b"])
        await client.close()
    }

    @Test("Another cluster ID ends it before that cluster's changes")
    func anotherStore() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        member.watches.next(
            .tell(Wire.WatchMessage(revision: 2, changes: [Self.change("a", 1), Self.change("b", 2)], cluster: 7)),
            .tell(Wire.WatchMessage(revision: 3, changes: [Self.change("c", 3)], cluster: 8)))
        let client = Client.of([member])
        var changes = client.changes(of: .prefix(""), from: 1).makeAsyncIterator()
        #expect(try await keys(2, &changes) == ["a", "b"])
        do {
            _ = try await changes.next()
            Issue.record("it goes on")
        } catch {
            #expect(error.isAnotherStore && error.earliestRevision == 0)
        }
        await client.close()
    }

    @Test("What is compacted ends it, behind what came before, with an error that says from where on it can be had")
    func compacted() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        member.watches.next(
            Self.told(5, ("a", 5)), .tell(Wire.WatchMessage(revision: 5, compacted: 90)), .end(Status(.outOfRange, "compacted")))
        let client = Client.of([member])
        var changes = client.changes(of: .key("a"), from: 5).makeAsyncIterator()
        #expect(try await keys(1, &changes) == ["a"])
        do {
            _ = try await changes.next()
            Issue.record("it goes on")
        } catch {
            #expect(error.earliestRevision == 90 && error.brief.hasPrefix("revision 6 is compacted"))
        }
        await client.close()
    }

    @Test("A request that is wrong is not sent again")
    func wrong() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        let client = Client.of([member])
        var changes = client.changes(of: .key("")).makeAsyncIterator()
        await #expect(throws: ClientError.self) { _ = try await changes.next() }
        await client.close()
    }

    @Test("Cancelling the task ends it at once, also while no member can be reached", arguments: [true, false])
    func cancelled(isReachable: Bool) async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        if isReachable { member.watches.next(Self.told(1)) } else { member.stop() }
        let client = Client.of([member])
        let watching = Task {
            var changes = client.changes(of: .prefix("")).makeAsyncIterator()
            return try await changes.next()
        }
        try await eventually("the watch has begun") { !isReachable || !member.watches.requests.isEmpty }
        watching.cancel()
        #expect(try await watching.value == nil)
        await client.close()
    }

    @Test("Closing the client ends it")
    func closed() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        let client = Client.of([member])
        let watching = Task {
            var changes = client.changes(of: .prefix("")).makeAsyncIterator()
            return try await changes.next()
        }
        try await eventually("the watch has begun") { !member.watches.requests.isEmpty }
        await client.close()
        #expect(try await watching.value == nil)
    }

    @Test("Whoever leaves the loop ends the call")
    func left() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        member.watches.next(Self.told(5, ("a", 5)))
        let client = Client.of([member])
        for try await change in client.changes(of: .prefix("")) {
            #expect(change.key == "a")
            break
        }
        try await eventually("the call has ended") { member.watches.cancelled > 0 }
        await client.close()
    }
}
