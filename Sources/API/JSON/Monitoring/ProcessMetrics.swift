import Files
import FoundationEssentials
import Glibc

/// The `process_` metrics that Prometheus' client libraries have in common, from proc(5). A figure that /proc does not give is left out.
enum ProcessMetrics {
    static func text() -> String {
        var page = MetricsPage(prefix: "process_")
        let field = statFields()
        page.add(
            "cpu_seconds_total", .counter, "User and system CPU time.", field(14).flatMap { user in field(15).map { seconds(user + $0) } })
        page.add("threads", .gauge, "Number of threads.", field(20))
        page.add("start_time_seconds", .gauge, "Process start time since the Unix epoch.", field(22).map { bootTime + seconds($0) })
        page.add("virtual_memory_bytes", .gauge, "Virtual memory size.", field(23))
        page.add("resident_memory_bytes", .gauge, "Resident memory size.", field(24).map { $0 * sysconf(Int32(_SC_PAGESIZE)) })
        let (open, limit) = (openDescriptors(), sysconf(Int32(_SC_OPEN_MAX)))
        page.add("open_fds", .gauge, "Open file descriptors.", open)
        page.add("max_fds", .gauge, "Maximum number of open file descriptors.", limit)
        var etcd = MetricsPage(prefix: "os_fd_")
        etcd.add("used", .gauge, "Open file descriptors.", open)
        etcd.add("limit", .gauge, "Maximum number of open file descriptors.", limit)
        return page.text + etcd.text
    }

    /// The fields of /proc/self/stat by their numbers in the manual. The second one is a name in brackets, which may hold blanks.
    private static func statFields() -> (Int) -> Int? {
        let stat = String(decoding: FileManager.default.contents(atPath: "/proc/self/stat") ?? Data(), as: UTF8.self)
        let fields = stat.split(separator: ")").last?.split(separator: " ") ?? []
        return { number in fields.dropFirst(number - 3).first.flatMap { Int($0) } }
    }

    private static func seconds(_ ticks: Int) -> Double { Double(ticks) / Double(sysconf(Int32(_SC_CLK_TCK))) }

    /// Taken once, so that a correction of the clock does not look like a restart. A hardened unit hides /proc/stat.
    private static let bootTime: Double = {
        var up = timespec()
        clock_gettime(CLOCK_BOOTTIME, &up)
        return Date().timeIntervalSince1970 - Double(up.tv_sec) - Double(up.tv_nsec) / 1e9
    }()

    /// Without the listing's own.
    private static func openDescriptors() -> Int? { (try? Folder.names(in: "/proc/self/fd")).map { $0.count - 1 } }
}
