import GRPC
import Testing

@testable import Client

@Suite struct VerdictTests {
    @Test(
        "etcd's refusal of a user is final even with the code UNKNOWN",
        arguments: [("auth: user name is empty", true), ("auth: permission denied", true), ("etcdserver: leader changed", false)])
    func refusal(message: String, isFinal: Bool) {
        let verdict = Verdict(Status(.unknown, message), neverSent: false, trailers: Metadata(), isSafe: true)
        #expect(verdict == (isFinal ? .rejected : .tryAgain))
    }
}
