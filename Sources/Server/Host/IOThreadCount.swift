import EventLoop
import Glibc
import MemberFiles
import Platform

/// How many I/O threads a member runs (docs/operate/sizing.md).
package enum IOThreadCount {
    static let most = 64
    /// With more, the member's own thread limits all but large responses.
    static let mostByDefault = 4
    /// A libuv loop's epoll instance, wake-up, signal pipe, spare descriptor and, in newer versions, io_uring.
    static let descriptorsEach = 6

    /// Leaves one core to the member's thread, and one to the disk and snapshot threads.
    static func standard(forCores cores: Int) -> Int { min(max(cores - 2, 0), mostByDefault) }

    /// The smallest of the online cores, the affinity mask and the control groups' quotas, which are rounded down.
    package static func availableCores(
        online: Int = sysconf(Int32(_SC_NPROCESSORS_ONLN)), reading lines: (String) -> [String] = MemoryBudget.lines
    ) -> Int {
        let field = "Cpus_allowed:"
        let allowed = lines("/proc/self/status").filter { $0.hasPrefix(field) }.map {
            $0.dropFirst(field.count).compactMap(\.hexDigitValue).reduce(0) { $0 + $1.nonzeroBitCount }
        }
        let quotas = ControlGroup.all(for: "cpu", reading: lines).compactMap { group -> Int? in
            let files = group.isUnified ? ["cpu.max"] : ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
            let text: [String] = files.flatMap { lines(group.directory + $0) }
            let words = text.joined(separator: " ").split(separator: " ")
            guard words.count == 2, let quota = Int(words[0]), let period = Int(words[1]), quota > 0, period > 0 else { return nil }
            return quota / period
        }
        return max(1, (allowed + quotas).reduce(online, min))
    }

    /// The threads may take a quarter of the file descriptors.
    static var mostForDescriptors: Int {
        var limit = rlimit()
        return getrlimit(Int32(RLIMIT_NOFILE.rawValue), &limit) == 0 ? Int(clamping: limit.rlim_max) / 4 / descriptorsEach : most
    }

    /// For the ledger, whose reserve covers the default number of threads.
    package static func descriptors(beside threads: Int) -> Int { openFileLimit() - max(0, threads - mostByDefault) * descriptorsEach }
}

extension MemberOptions {
    package var ownIOThreads: Int {
        ioThreads ?? min(IOThreadCount.standard(forCores: IOThreadCount.availableCores()), IOThreadCount.mostForDescriptors)
    }

    func validateIOThreads() throws(StartFailure) {
        guard let ioThreads else { return }
        guard 0...IOThreadCount.most ~= ioThreads else { throw .usage("--io-threads must be between 0 and \(IOThreadCount.most)") }
        guard ioThreads <= IOThreadCount.mostForDescriptors else {
            throw .usage("--io-threads must be at most \(IOThreadCount.mostForDescriptors) under this limit on open files; raise ulimit -n")
        }
    }
}
