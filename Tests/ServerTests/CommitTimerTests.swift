import Base
import EventLoop
import Testing

@testable import Server

@Suite struct CommitTimerTests {
    @Test("Each batch is timed from its own turn, also when several commit at once")
    func batches() {
        var timer = CommitTimer()
        timer.turn(leading: 1, (last: 3, committed: 0), at: .zero + .seconds(1))
        timer.turn(leading: 1, (last: 5, committed: 2), at: .zero + .seconds(2))
        #expect(timer.durations.isEmpty)
        timer.turn(leading: 1, (last: 5, committed: 5), at: .zero + .seconds(4))
        #expect(timer.durations.seconds == 5)
    }

    @Test("Entries that another leader commits are not timed")
    func leaderChange() {
        var timer = CommitTimer()
        timer.turn(leading: 1, (last: 3, committed: 0), at: .zero + .seconds(1))
        timer.turn(leading: nil, (last: 4, committed: 4), at: .zero + .seconds(9))
        #expect(timer.durations.isEmpty)
    }
}
