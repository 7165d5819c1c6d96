import Testing

@testable import Server

@Suite struct MemoryBudgetTests {
    @Test(
        "the smallest limit of the control group and its ancestors counts",
        arguments: [
            ("0::/", ["memory.max": "700"], 700),
            ("0::/a/b", ["a/memory.max": "500", "a/b/memory.max": "max", "c/memory.max": "1"], 500),
            ("0::/a", ["a/memory.max": "500", "a/memory.high": "400"], 400),
            ("4:cpu,memory:/docker/1f", ["memory/memory.limit_in_bytes": "300"], 300),
            ("4:cpu:/", ["memory/memory.limit_in_bytes": "300"], nil),
            ("0::/", ["memory.max": "max"], nil),
        ] as [(String, [String: String], Int?)])
    func controlGroups(group: String, files: [String: String], limit: Int?) {
        let found = MemoryBudget.controlGroupLimit { path in
            path == "/proc/self/cgroup" ? [group] : files.filter { "/sys/fs/cgroup/" + $0.key == path }.map(\.value)
        }
        #expect(found == limit)
    }

    @Test("the quota derives from the budget", arguments: [(128, 8), (700, 143), (8_320, 2_048)])
    func quota(mebibytes: Int, quota: Int) { #expect(MemoryBudget(bytes: mebibytes << 20).quota == quota << 20) }
}
