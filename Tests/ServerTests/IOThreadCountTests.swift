import Testing

@testable import Server

@Suite("The default number of I/O threads")
struct IOThreadCountTests {
    private func cores(_ files: [String: String]) -> Int {
        IOThreadCount.availableCores(online: 16) { files[$0]?.split(separator: "\n").map(String.init) ?? [] }
    }

    @Test("is none on two cores, and four at most")
    func standard() { #expect([1, 2, 3, 4, 6, 96].map(IOThreadCount.standard) == [0, 0, 1, 2, 4, 4]) }

    @Test("counts only online cores in the affinity mask")
    func affinity() {
        #expect(cores([:]) == 16)
        #expect(cores(["/proc/self/status": "Cpus_allowed:\t01,000000f0\nCpus_allowed_list:\t4-7,32"]) == 5)
        #expect(cores(["/proc/self/status": "Cpus_allowed:\tffffffff"]) == 16)
    }

    @Test("obeys the smallest quota of either cgroup version")
    func quota() {
        var files = ["/proc/self/cgroup": "0::/pod/etcd", "/sys/fs/cgroup/pod/etcd/cpu.max": "max 100000"]
        #expect(cores(files) == 16)
        files["/sys/fs/cgroup/pod/cpu.max"] = "350000 100000"
        #expect(cores(files) == 3)
        files = ["/proc/self/cgroup": "4:cpu,cpuacct:/", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000"]
        for (quota, expected) in [("-1", 16), ("400000", 4), ("10000", 1)] {
            files["/sys/fs/cgroup/cpu/cpu.cfs_quota_us"] = quota
            #expect(cores(files) == expected)
        }
    }
}
