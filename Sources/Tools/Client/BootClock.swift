import Base
import Glibc

/// Measures what the cluster lets expire. Unlike the event loop's clock, it goes on while the machine is suspended.
enum BootClock {
    static var now: Instant {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Instant(nanoseconds: UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec))
    }
}
