import Base
import Console
import Platform

extension UpArguments {
    /// Each member's budget: its share of `--memory`, or else all of `variable`, or else its share of the machine.
    func memberMemory(among members: Int, variable: String?) throws(UsageError) -> UInt64 {
        let least = MemoryBudget.leastBytes
        let name = memory == nil ? "SWIFTWATER_MEMORY" : "--memory"
        guard let text = memory ?? variable, !text.isEmpty else { return UInt64(max(MemoryBudget.detected().bytes / members, least)) }
        let each = try Sizes.parse(text, of: name) / (memory == nil ? 1 : members)
        guard each >= least else {
            throw UsageError("\(name) takes a size like 3GiB, with at least \(Sizes.short(UInt64(least))) for each member, not '\(text)'")
        }
        return UInt64(each)
    }
}
