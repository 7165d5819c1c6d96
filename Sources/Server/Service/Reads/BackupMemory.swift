import Glibc

/// Tells when a backup must end to keep the member within its memory budget.
///
/// A backup keeps the old value of each key that changes before it is sent. Counting writes would overestimate that by far, since most
/// writes go to few keys, so this measures the process.
struct BackupMemory {
    private let budget: Int
    private let residentAtStart = Self.residentBytes
    private let writtenAtStart: Int

    /// `written`: `Keyspace.bytesWritten`.
    init(budget: Int, written: Int) { (self.budget, writtenAtStart) = (budget, written) }

    /// The member is close to its budget, and the backup may be the cause.
    func isExhausted(written: Int) -> Bool {
        // Installing a snapshot resets the count.
        guard abs(written - writtenAtStart) > budget / 32 else { return false }
        return Self.residentBytes > max(budget / 16 * 15, residentAtStart + budget / 32)
    }

    /// Without mapped files. 0 if unknown.
    private static var residentBytes: Int {
        let pages = MemoryBudget.lines(of: "/proc/self/statm").first?.split(separator: " ").compactMap { Int($0) } ?? []
        return pages.count > 2 ? (pages[1] - pages[2]) * sysconf(Int32(_SC_PAGESIZE)) : 0
    }
}
