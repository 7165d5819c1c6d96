import CJemalloc

/// The server allocates with jemalloc (docs/decisions/allocator.md). A thread of its own gives pages that are free for
/// long back to the system, so that no request pays for it.
func returnFreedMemory() {
    var enabled = true
    mallctl("background_thread", nil, nil, &enabled, MemoryLayout<Bool>.size)
    // Otherwise each new mapping is larger than the last, and up to a fifth of a resource limit goes unused.
    var step = 8 << 20
    mallctl("arena.0.retain_grow_limit", nil, nil, &step, MemoryLayout<Int>.size)
}
