import Base
import Client
import FakeMember
import GRPC
import Keyspace
import Testing

@Suite("How a client learns why a call failed", .timeLimit(.minutes(1)))
struct ReasonTests {
    /// The client's error for a read that a member fails with `status`.
    private func error(for status: Status) async throws -> ClientError {
        let member = try await FakeMember()
        defer { member.stop() }
        member.from(nowOn: .failure(status, notApplied: true))
        let client = Client(endpoints: [Endpoint(host: "127.0.0.1", port: member.port)])
        let error = await #expect(throws: ClientError.self) { try await client.get("k") }
        await client.close()
        return try #require(error)
    }

    @Test("The reason arrives with the status")
    func trailer() async throws {
        #expect(try await error(for: Status(.resourceExhausted, "other words", reason: .noSpace)).isOverQuota)
        #expect(try await error(for: Status(.resourceExhausted, "other words", reason: .rateLimited)).isRateLimit)
    }

    @Test("A key that quotes another error changes nothing", arguments: ["slow down", "auth: authentication failed"])
    func quotedPhrase(key: String) async throws {
        let error = try await error(for: Status(.resourceExhausted, "the value of \"\(key)\" would be over the limit"))
        #expect(!error.isRateLimit && !error.isAuthRefusal)
    }

    @Test("etcd's errors are known by their text", arguments: ["etcdserver: user name is empty", "auth: invalid auth token"])
    func etcd(message: String) async throws { #expect(try await error(for: Status(.invalidArgument, message)).isAuthRefusal) }

    @Test("etcd has stopped when its port refuses connections, and not when it fails calls in those words")
    func refusedConnection() async throws {
        let member = try await FakeMember()
        member.from(nowOn: .failure(Status(.unavailable, "connection refused")))
        for isStopped in [false, true] {
            if isStopped { member.stop() }
            let client = Client(endpoints: [Endpoint(host: "127.0.0.1", port: member.port)])
            #expect(await client.isEtcdStopped() == isStopped)
            await client.close()
        }
    }
}
