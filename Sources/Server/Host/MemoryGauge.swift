import EventLoop
import Base
import Glibc
import Platform
import Replica

/// Measures the memory that this process uses, as often as the replica needs to know.
struct MemoryGauge: ~Copyable {
    /// Without `/proc` the replica goes by its counts alone.
    private let file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)
    private let pageBytes = sysconf(Int32(_SC_PAGESIZE))
    private let resourceLimits = (data: MemoryBudget.limit(RLIMIT_DATA), addresses: MemoryBudget.limit(RLIMIT_AS))
    private let budget: Int
    private let bounds: MemoryBounds
    private let releaseFreeMemory: () -> Void
    private var due = (at: Instant.zero, allocated: 0)
    private var hasReleasedCode = false

    init(_ options: MemberOptions) {
        (budget, releaseFreeMemory) = (options.memory.bytes, options.releaseFreeMemory)
        bounds = MemoryBounds(budget: options.memory.bytes)
        SocketQueues.memoryBytes = budget
    }

    deinit { if file >= 0 { close(file) } }

    /// Nil if the last measurement is recent enough. `allocated`: the total that writes and watches have taken so far.
    mutating func measure(at now: Instant, allocated: Int) -> Int? {
        guard now >= due.at || allocated >= due.allocated, var bytes = read() else { return nil }
        // The allocator keeps free pages for a while. They must not cost a reader its version.
        if bytes >= bounds.history {
            releaseFreeMemory()
            // Much of the resident code ran only during the start, or merely lies beside code that ran.
            if !exchange(&hasReleasedCode, with: true) { ProgramCode.release() }
            bytes = read() ?? bytes
        }
        due = (now + .milliseconds(bytes >= budget / 2 ? 20 : 250), allocated + bounds.stride)
        return bytes
    }

    /// Resource limits also count pages that are not resident, so the share that is used of each limit counts too.
    func read() -> Int? {
        var buffer = [UInt8](repeating: 0, count: 128)
        let count = pread(file, &buffer, buffer.count, 0)
        guard count > 0 else { return nil }
        let pages = buffer[..<count].split(separator: UInt8(ascii: " ")).map { Int(String(decoding: $0, as: UTF8.self)) ?? 0 }
        guard pages.count > 5 else { return nil }
        func share(_ pages: Int, of limit: Int) -> Int { Int(Double(pages * pageBytes) / Double(max(limit, budget)) * Double(budget)) }
        return max(
            pages[1] * pageBytes + SocketQueues.bytes, share(pages[5], of: resourceLimits.data),
            share(pages[0], of: resourceLimits.addresses))
    }
}
