import Base
import Client
import FakeMember
import Keyspace
import Testing

@Suite("Client as other packages see it", .timeLimit(.minutes(1)))
struct CompatibilityTests {
    @Test("A program written for the first release gets the same results")
    func oldProgram() async throws {
        let store = FakeStore()
        store.keepHistory()
        let member = try await FakeMember(store: store)
        defer { member.stop() }
        #expect(try await runOldProgram(address: member.address) == [])
    }

    @Test("An operation without a basic result is rejected before it is sent")
    func newOperation() async throws {
        let member = try await FakeMember()
        defer { member.stop() }
        let client = Client(endpoints: [try Endpoint(member.address)])
        await #expect(throws: ClientError.self) { try await client.transact([.ping, .deleteRange(.prefix("k"))]) }
        #expect(member.calls.isEmpty)
        await client.close()
    }
}
