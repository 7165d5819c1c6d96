import Keyspace

/// Decides when the store is repacked: when memory is short, and more of it is unaccounted for than after the last pass.
struct Repacker: ~Copyable {
    private var pass: Repacking?
    /// The least overhead since the last pass. Nil until it is measured again.
    private var settledOverhead: Int? = 0
    private(set) var passes = 0

    var isUnderWay: Bool { if case .some = pass { true } else { false } }

    /// `overhead`: what the process uses beyond the counted bytes.
    mutating func note(overhead: Int, isShort: Bool, leastGain: Int) {
        guard !isUnderWay else { return }
        let settled = min(overhead, settledOverhead ?? overhead)
        settledOverhead = settled
        guard isShort, overhead - settled >= leastGain else { return }
        (pass, passes) = (Repacking(), passes + 1)
    }

    mutating func step(_ keyspace: inout Keyspace, pageBytes: Int) {
        guard var current = pass.take() else { return }
        current.pageBytes = pageBytes
        if keyspace.repack(&current) { settledOverhead = nil } else { pass = current }
    }
}
