import Server
import Testing

@testable import Gateway

@Suite struct GatewayLimitsTests {
    private func limits(memory: Int, request: Int? = nil) -> GatewayLimits {
        var (member, limits) = (MemberOptions(), GatewayLimits())
        (member.memory, member.maxRequestSize) = (MemoryBudget(bytes: memory), request)
        limits.fit(to: member)
        return limits
    }

    @Test func `buffers shrink with the memory budget`() {
        let small = limits(memory: 256 << 20)
        #expect(small.bodyBytesHeld.all + small.answerBytesHeld.all + small.resultWeightHeld < 128 << 20)
        #expect(limits(memory: 8 << 30).bodyBytesHeld.all == GatewayLimits().bodyBytesHeld.all)
    }

    @Test func `the largest request fits in base64, however small the budget`() {
        let small = limits(memory: 64 << 20, request: 15 << 20)
        #expect(min(small.bodyBytes, small.bodyBytesHeld.ofHost, small.answerBytes, small.answerBytesHeld.ofHost) > 20 << 20)
    }
}
