import Base
import Testing

@testable import GRPC

@Suite("A timing wheel that sleeps through empty ticks")
struct TimeoutWheelTests {
    @Test(
        "It wakes within a tick of a deadline, and once per revolution before that",
        arguments: [(0, [100]), (250, [300]), (799, [800]), (2_000, [500, 1_300, 2_100])] as [(UInt64, [UInt64])])
    func wakeUps(deadline: UInt64, expected: [UInt64]) {
        let (wheel, node) = (TimeoutWheel(tick: .milliseconds(100), slots: 8, now: .zero), TimeoutNode(target: nil))
        wheel.schedule(node, at: .zero + .milliseconds(deadline))
        var times: [UInt64] = []
        while let next = wheel.nextOccupiedTick, times.count < 30 {
            times.append(next.nanoseconds / 1_000_000)
            wheel.advance(to: next)
        }
        #expect(times == expected)
        #expect(!node.isScheduled)
    }
}
