import Base
import EventLoop
import FakeMember
import GRPC
import Keyspace
import TestSupport
import Testing
import Wire

@testable import Client

/// Writes that travel in a session, on members that lose answers.
@Suite("What a client does with a session", .timeLimit(.minutes(1)))
struct SessionTests {
    /// Runs `body` with a client of members that share a store and know sessions.
    private func withClient(_ members: [FakeMember], writeAttempt: Interval? = nil, _ body: (Client) async throws -> Void) async throws {
        for member in members { await member.openSessions() }
        let client = Client.of(members) {
            $0.usesSession = true
            $0.writeAttempt = writeAttempt ?? $0.writeAttempt
        }
        do { try await body(client) } catch {
            await client.close()
            throw error
        }
        await client.close()
    }

    @Test(
        "A write whose answer is lost is sent again, and applied once",
        arguments: [
            FakeMember.Reply.appliedThen(Status(.unknown, "leadership lost")),
            .appliedThen(Status(.unavailable, "the connection was lost")), .silence, .hangUp,
        ])
    func lostAnswer(reply: FakeMember.Reply) async throws {
        let store = FakeStore()
        let members = [try await FakeMember(store: store), try await FakeMember(name: "n2", store: store)]
        defer { for member in members { member.stop() } }
        try await withClient(members, writeAttempt: .milliseconds(150)) { client in
            let first = try await client.append("k", "v")
            #expect(first == 1)
            members[0].next(reply)
            let second = try await client.append("k", "v")
            #expect(second == 2)
        }
    }

    @Test("One session serves a client's writes; reads need none")
    func oneSession() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        try await withClient([member]) { client in
            _ = try await client.get("k")
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<500 { group.addTask { try await client.set(Bytes(utf8: "k\(number % 7)"), .data("v")) } }
                try await group.waitForAll()
            }
        }
        #expect(member.calls.count { $0 == "OpenSession" } == 1)
        #expect(member.calls.count { $0 == "Set" } == 500)
    }

    @Test("A session that is over is replaced, and the write is made in the new one")
    func expired() async throws {
        let store = FakeStore()
        let member = try await FakeMember(store: store)
        defer { member.stop() }
        try await withClient([member]) { client in
            try await client.append("k", "v")
            store.end(session: 1)
            let length = try await client.append("k", "v")
            #expect(length == 2)
        }
        #expect(member.calls == ["OpenSession", "Append", "Append", "OpenSession", "Append"])
    }

    @Test("A session that ends between two attempts leaves a doubt, and the client says so")
    func expiredInDoubt() async throws {
        let store = FakeStore()
        let member = try await FakeMember(store: store)
        defer { member.stop() }
        try await withClient([member]) { client in
            try await client.append("k", "v")
            member.next(.failure(Status(.unknown, "leadership lost")))
            store.end(session: 1)
            do {
                try await client.append("k", "v")
                Issue.record("nobody can know that")
            } catch let error as ClientError {
                #expect(error.outcomeIsUnknown, "\(error)")
            }
            try await client.set("k", .data("v"))
        }
    }

    @Test("Its connections are reset when a call is given up on a silent one")
    func resets() async {
        let client = Client(endpoints: [Endpoint(host: "127.0.0.1", port: 1)], options: ClientOptions(timeout: .seconds(1)))
        func resets(_ client: isolated Client) -> Bool { client.channel(to: client.endpoints[0]).options.resetsSilentConnections }
        #expect(await resets(client))
        await client.close()
    }

    @Test("A write that was given up is not applied any more when the next one was")
    func givenUp() async throws {
        let store = FakeStore()
        let member = try await FakeMember(store: store)
        defer { member.stop() }
        await member.openSessions()
        let client = Client.of([member]) { $0.usesSession = true }
        try await client.set("k", .data("old"))
        member.next(.silence)
        let write = Task { try await client.set("k", .data("given up")) }
        try await eventually("the write has arrived") { member.calls == ["OpenSession", "Set", "Set"] }
        write.cancel()
        await #expect(throws: ClientError.self) { try await write.value }
        try await client.set("k", .data("new"))
        let late = store.arrives(.single(.set(key: "k", value: .data("given up"))), session: 1, sequence: 2)
        let forgotten = OperationFailure(operation: 0, reason: .sequenceForgotten(sequence: 2))
        #expect(late.result == .failed(forgotten))
        let now = try await client.get("k").value
        #expect(now == .data("new"))
        await client.close()
    }

    @Test("A write with a condition whose answer was lost is repeated, and gets the first answer")
    func conditionalAgain() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        try await withClient([member]) { client in
            try await client.append("other", "v")
            member.next(.appliedThen(Status(.unknown, "leadership lost")))
            // Without a session the repeat would find its own write, and be refused.
            let answer = try await client.set("k", .data("mine"), ifRevision: 0)
            #expect(answer == .written(revision: 2))
        }
    }

    @Test("A refusal while an earlier attempt is in doubt is no answer")
    func refusedInDoubt() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        try await withClient([member]) { client in
            try await client.append("k", "v")
            member.next(
                .appliedThen(Status(.unknown, "leadership lost")),
                .failure(Status(.resourceExhausted, "too much in flight"), notApplied: true))
            let length = try await client.append("k", "v")
            #expect(length == 2)
        }
    }
}
