import Base
import Consensus
import Testing
import Wire

@testable import CLI
@testable import Console

@Suite struct UpgradeStateTests {
    /// Of a cluster of three, whose first members answer with these levels.
    private func state(_ levels: (cluster: UInt64, supported: UInt64)...) -> UpgradeState {
        let members = (1...3).map { Configuration.Member(id: MemberID(UInt64($0)), name: "n\($0)", address: "h:\($0)") }
        return UpgradeState(
            zip(members, levels).map { member, level in
                var status = Wire.Status()
                (status.memberID, status.members) = (member.id, members)
                (status.featureLevel, status.supportedFeatureLevel) = level
                return status
            })
    }

    @Test func `an upgrade can be finalized only when every member supports it`() {
        #expect(state((17, 18), (17, 18), (17, 18)) == .canBeFinalized)
        #expect(state((17, 18), (0, 0)) == .waiting(for: ["n2", "n3"]))
    }

    @Test func `old, forming and finalized clusters have nothing to finalize`() {
        #expect(state((0, 0), (0, 0), (0, 0)) == .nothingToFinalize)
        #expect(state((1, 18), (1, 18), (1, 18)) == .nothingToFinalize)
        #expect(state((18, 18), (17, 18)) == .nothingToFinalize)
        #expect(state() == .nothingToFinalize)
    }
}
