import Replica
import Testing

@testable import Platform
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

    @Test(
        "only unchanged code from a file is released",
        arguments: [
            ("1000-3000 r-xp 00001000 fe:00 42    /usr/bin/swiftwater\n", 0x1000..<0x3000),
            ("1000-3000 rw-p 00001000 fe:00 42    /usr/bin/swiftwater\n", nil),
            ("1000-3000 r--p 00001000 fe:00 42    /usr/bin/swiftwater\n", nil),
            ("1000-3000 r-xp 00000000 00:00 0     [vdso]\n", nil),
            ("1000-3000 r-xp 00000000 00:00 0 \n", nil),
        ] as [(String, Range<UInt>?)])
    func releasedCode(mapping: String, addresses: Range<UInt>?) {
        #expect(ProgramCode.addresses(ofCode: mapping) == addresses)
    }

    @Test("the quota derives from the budget, and rises when the upgrade is finalized", arguments: [(128, 8, 48), (8_320, 2_048, 4_963)])
    func quota(mebibytes: Int, before: Int, after: Int) {
        var options = MemberOptions()
        options.memory = MemoryBudget(bytes: mebibytes << 20)
        #expect(options.fittedReplicaLimits.quota == before << 20 && options.fittedReplicaLimits.largerQuota == options.memory.quota)
        #expect(options.memory.quota >> 20 == after)
    }

    @Test("etcd's default quota waits for finalizing too, and an explicit one does not", arguments: [false, true])
    func cappedQuota(isDefault: Bool) {
        var options = MemberOptions()
        (options.memory, options.quota, options.isQuotaDefault) = (MemoryBudget(bytes: 4_224 << 20), 2 << 30, isDefault)
        #expect(options.fittedReplicaLimits.quota == (isDefault ? 1 << 30 : 2 << 30) && options.fittedReplicaLimits.largerQuota == 2 << 30)
    }

    @Test("the memory named for a quota is the least that has it", arguments: [10 << 20, 48 << 20, (48 << 20) + 1, 1_234_567_891])
    func memoryForQuota(quota: Int) {
        let budget = MemoryBudget(forQuota: quota)
        #expect(budget.quota >= quota && MemoryBudget(bytes: budget.bytes - (1 << 20)).quota < quota)
    }
}
