import Base
import Consensus

/// Spaces a leader's proposals while some voter is short of memory. All writes that have gathered leave together, so none waits longer
/// than `ReplicaLimits.longestWritePause`, however many there are.
struct WritePace: ~Copyable {
    /// Unused allowance is kept for this long, so that writers below the pace never wait.
    private static let burst = Interval.milliseconds(250)

    /// Nil: no limit.
    var bytesPerSecond: UInt32? { didSet { if bytesPerSecond == nil { (writableAt, owedBytes) = (.zero, 0) } } }
    private(set) var writableAt = Instant.zero
    private var owedBytes = 0

    /// Before Raft's step. `isLast`: no gathered write is left over.
    mutating func noteProposals(isLast: Bool, _ core: borrowing ReplicaCore) {
        guard let bytesPerSecond else { return }
        owedBytes += core.input.proposals.reduce(0) { $0 + $1.data.count }
        guard isLast else { return }
        let time = Interval.microseconds(UInt64(exchange(&owedBytes, with: 0)) * 1_000_000 / UInt64(bytesPerSecond))
        writableAt = min(max(writableAt, core.now.earlier(by: Self.burst)) + time, core.now + core.limits.longestWritePause)
    }
}
