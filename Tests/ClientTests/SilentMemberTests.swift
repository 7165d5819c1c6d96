import Base
import Client
import EventLoop
import FakeMember
import GRPC
import TestSupport
import Testing

@Suite("Members that are silent", .timeLimit(.minutes(1)))
struct SilentMemberTests {
    /// What a frozen process leaves behind: the kernel takes connections, and nobody speaks.
    private final class Frozen: Sendable {
        private let thread = LoopThread(name: "frozen")
        let endpoint: Endpoint
        let accepted = Locked(0)

        init() async throws {
            thread.start()
            let (loop, accepted) = (thread.loop, accepted)
            let port: UInt16 = try await withCheckedThrowingContinuation { continuation in
                loop.perform {
                    continuation.resume(
                        with: Result {
                            let listener = try TCPListener(loop, host: "127.0.0.1", port: 0)
                            // Whoever is let in holds the listener open.
                            listener.onAccept = { [listener] in
                                _ = listener
                                accepted.withLock { $0 += 1 }
                                $0.resumeReading()
                            }
                            return listener.port
                        })
                }
            }
            endpoint = Endpoint(host: "127.0.0.1", port: port)
        }

        func stop() { thread.stop() }
    }

    /// A client for which waiting for a silent member would be longer than a test may take.
    private func client(_ silent: [Frozen], _ member: FakeMember, timeout: Interval = .seconds(3600)) -> Client {
        var options = ClientOptions.patient
        (options.timeout, options.connectStagger) = (timeout, ClientOptions().connectStagger)
        let endpoints = silent.map(\.endpoint) + [Endpoint(host: "127.0.0.1", port: member.port)]
        return Client(endpoints: endpoints, options: options)
    }

    @Test("hold up neither reads nor writes nor streams, and each is sent once")
    func othersAnswer() async throws {
        let silent = [try await Frozen(), try await Frozen()]
        let member = try await FakeMember()
        defer {
            silent.forEach { $0.stop() }
            member.stop()
        }
        for kind in ["Append", "Get", "Keys"] {
            // Each as the first call of its program.
            let client = client(silent, member)
            switch kind {
            case "Append": try await client.append("k", "v")
            case "Get": _ = try await client.get("k")
            default: _ = try await client.keys()
            }
            await client.close()
        }
        #expect(member.calls == ["Append", "Get", "Keys"])
    }

    @Test("are not waited for while another member says that it cannot help yet")
    func nobodyHelpsYet() async throws {
        let silent = try await Frozen()
        let member = try await FakeMember()
        defer {
            silent.stop()
            member.stop()
        }
        let leaderless = FakeMember.Reply.failure(Status(.unavailable, "no leader"), notApplied: true)
        member.next(leaderless, leaderless, leaderless)
        let client = client([silent], member)
        try await client.append("k", "v")
        #expect(member.calls == ["Append", "Append", "Append", "Append"])
        await client.close()
    }

    @Test("are left by the next call when a call had no time for a second attempt")
    func acrossCalls() async throws {
        let members = [try await FakeMember(), try await FakeMember(name: "n2")]
        defer { for member in members { member.stop() } }
        let client = try await Client.hasty(members)
        members[0].from(nowOn: .silence)
        await #expect(throws: ClientError.self) { try await client.get("k") }
        #expect(await client.inOrder.map(\.port) == [members[1].port, members[0].port])
        await client.close()
    }

    @Test("end a call at its deadline when there is nobody else, and at once when it is cancelled")
    func nobodyAnswers() async throws {
        let silent = [try await Frozen(), try await Frozen()]
        let member = try await FakeMember()
        member.stop()
        defer { silent.forEach { $0.stop() } }
        let hasty = client(silent, member, timeout: .milliseconds(200))
        do {
            _ = try await hasty.get("k")
            Issue.record("nobody could answer")
        } catch {
            #expect(error.kind == .noAnswer)
            #expect(!error.attempts.isEmpty)
        }
        await hasty.close()
        let last = try await Frozen()
        defer { last.stop() }
        let patient = client(silent + [last], member)
        let task = Task { try await patient.get("k") }
        try await eventually("it waits for all of them") { last.accepted.now > 0 }
        task.cancel()
        await #expect(throws: ClientError.self) { try await task.value }
        await patient.close()
    }
}
