import Base
import Testing

@testable import GRPC

@Suite("grpc-go's bandwidth PING")
struct BandwidthProbeTests {
    @Test("It is answered at most ten times a second, but at once during and after bulk output")
    func pace() {
        var probe = BandwidthProbe()
        // Milliseconds, whether a PING came, and the unsent bytes.
        let flushes: [(UInt64, Bool, Int)] = [
            (0, true, 0), (10, true, 0), (99, false, 9_000), (100, false, 0), (101, false, 60_000), (102, true, 0), (103, true, 0),
            (104, false, 60_000),
        ]
        let answered = flushes.filter { time, isPinged, unsent in
            if isPinged { _ = probe.holds(BandwidthProbe.payload) }
            return probe.takeAnswer(unsentBytes: unsent, now: .zero + .milliseconds(time))
        }
        #expect(answered.map(\.0) == [0, 100, 102, 104])
    }

    @Test("A due answer waits 25 ms for other output, and needs no flush of its own if some comes")
    func sharedFlush() {
        var probe = BandwidthProbe()
        let deadlines = [(0, true), (10, true), (110, false)].map { (time: UInt64, isPinged: Bool) in
            if isPinged { _ = probe.holds(BandwidthProbe.payload) }
            _ = probe.takeAnswer(unsentBytes: 100, now: .zero + .milliseconds(time))
            return probe.deadline
        }
        #expect(deadlines == [nil, Instant.zero + .milliseconds(125), nil])
    }

    @Test("Keep-alives are never held, nor is a second probe")
    func others() {
        var probe = BandwidthProbe()
        let held = [0, BandwidthProbe.payload, 0, BandwidthProbe.payload].map { probe.holds($0) }
        #expect(held == [false, true, false, false])
    }
}
