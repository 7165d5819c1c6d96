import Base

extension Statistics {
    /// What happened in several runs: counts add up, of the largest term and the longest gap the larger stays.
    public mutating func add(_ other: Statistics) {
        let counts: [WritableKeyPath<Statistics, Int>] = [
            \.operations, \.succeeded, \.failed, \.unknown, \.retries, \.elections, \.sent, \.delivered, \.steps, \.restarts,
            \.repairs, \.snapshotsInstalled, \.configurations, \.appends, \.restores, \.refusedRestores, \.committed,
            \.powerCutsAheadOfLog, \.corruptMessages, \.recoveries, \.rivalries, \.outsiders,
        ]
        for count in counts { self[keyPath: count] += other[keyPath: count] }
        for kind in faults.indices { faults[kind] += other.faults[kind] }
        highestTerm = max(highestTerm, other.highestTerm)
        virtualTime = virtualTime + other.virtualTime
        longestGap = max(longestGap, other.longestGap)
    }
}
