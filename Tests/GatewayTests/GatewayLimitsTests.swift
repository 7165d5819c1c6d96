import Server
import Testing

@testable import Gateway
@testable import Platform

@Suite struct GatewayLimitsTests {
    @Test func `the largest request fits in base64, however small the budget`() {
        var member = MemberOptions()
        (member.memory, member.maxRequestSize) = (MemoryBudget(bytes: 64 << 20), 15 << 20)
        #expect(min(GatewayLimits.bodyBytes(for: member), GatewayLimits.resultBytes(for: member)) > 20 << 20)
    }
}
