import Glibc

/// The machine code of the program and its libraries, which counts towards the process's resident size.
public enum ProgramCode {
    /// Takes the code's pages out of the resident size. They stay in the page cache, and those that run again are mapped again.
    public static func release() {
        for range in MemoryBudget.lines(of: "/proc/self/maps").compactMap(addresses(ofCode:)) {
            madvise(UnsafeMutableRawPointer(bitPattern: range.lowerBound), range.count, MADV_DONTNEED)
        }
    }

    /// Nil unless this line of `/proc/self/maps` is code from a file. Other mappings may hold changes, which would be lost.
    static func addresses(ofCode line: String) -> Range<UInt>? {
        let fields = line.split(separator: " ")
        guard fields.count > 5, fields[1] == "r-xp", fields[5].first == "/" else { return nil }
        let bounds = fields[0].split(separator: "-").compactMap { UInt($0, radix: 16) }
        return bounds.count == 2 ? bounds[0]..<bounds[1] : nil
    }
}
