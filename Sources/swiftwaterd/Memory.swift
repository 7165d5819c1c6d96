import CJemalloc

/// The server allocates with jemalloc (docs/internals/decisions/build.md). A thread of its own gives pages that are free for
/// long back to the system, so that no request pays for it.
func returnFreedMemory() {
    var enabled = true
    mallctl("background_thread", nil, nil, &enabled, MemoryLayout<Bool>.size)
}

/// Gives all free pages back at once. 4096 is jemalloc's `MALLCTL_ARENAS_ALL`.
@Sendable func releaseFreeMemory() { mallctl("arena.4096.purge", nil, nil, nil, 0) }

/// It is fixed when jemalloc is built: Debian's has 64 KiB on arm64.
func allocatorPageBytes() -> Int {
    var (bytes, size) = (4 << 10, MemoryLayout<Int>.size)
    mallctl("arenas.page", &bytes, &size, nil, 0)
    return bytes
}
