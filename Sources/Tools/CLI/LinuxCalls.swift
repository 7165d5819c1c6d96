import Glibc

// Swift imports neither variadic functions nor glibc's GNU extensions.

enum ProcessOption: Int32 {
    case setName = 15
    case setChildSubreaper = 36
}

func prctl(_ option: ProcessOption, _ argument: UInt) -> Int32 {
    let call = unsafeBitCast(dlsym(nil, "prctl"), to: (@convention(c) (Int32, UInt, UInt, UInt, UInt) -> Int32).self)
    return call(option.rawValue, argument, 0, 0, 0)
}

/// A file without a name, in memory. Negative on failure.
func openMemoryFile() -> Int32 {
    let call = unsafeBitCast(dlsym(nil, "memfd_create"), to: (@convention(c) (UnsafePointer<CChar>, UInt32) -> Int32).self)
    let closeOnExec: UInt32 = 1
    return call("swiftwater", closeOnExec)
}
