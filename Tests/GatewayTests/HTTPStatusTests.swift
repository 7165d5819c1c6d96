import Admission
import Keyspace
import Replica
import Server
import Testing

@testable import Gateway

@Suite("Which HTTP status a failure gets")
struct HTTPStatusTests {
    @Test("Of gRPC's RESOURCE_EXHAUSTED only what is too large tells a client not to try again")
    func exhausted() {
        #expect([Failure.tooLarge, .tooManyWaiting, .diskFull, .disksFull].map(\.httpStatus) == [413, 429, 503, 503])
        #expect(Ledger.Account.allCases.allSatisfy { Ledger().refusal($0).httpStatus == 429 })
    }
}
