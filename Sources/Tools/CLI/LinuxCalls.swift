import Console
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

/// A command's standard input, as a file in memory. A write to a pipe would block for as long as a daemon of the command holds the
/// other end.
func openInput(_ bytes: [UInt8]) throws(ToolError) -> Int32 {
    let call = unsafeBitCast(dlsym(nil, "memfd_create"), to: (@convention(c) (UnsafePointer<CChar>, UInt32) -> Int32).self)
    let closeOnExec: UInt32 = 1
    let file = call("swiftwater", closeOnExec)
    guard file >= 0 else { throw ToolError(cannot: "create", "the command's input") }
    if write(bytes, to: file), lseek(file, 0, SEEK_SET) == 0 { return file }
    defer { close(file) }
    throw ToolError(cannot: "write", "the command's input")
}

/// Neither end is inherited by a child. Nil on failure.
func openPipe() -> (reading: Int32, writing: Int32)? {
    let call = unsafeBitCast(dlsym(nil, "pipe2"), to: (@convention(c) (UnsafeMutablePointer<Int32>, Int32) -> Int32).self)
    var ends: [Int32] = [0, 0]
    return call(&ends, O_CLOEXEC) == 0 ? (ends[0], ends[1]) : nil
}

/// For work that blocks as long as a command runs. Dispatch has at most 255 threads.
func detachThread(_ body: @escaping @Sendable () -> Void) {
    var thread = pthread_t()
    let context = Unmanaged.passRetained(ThreadBody(body)).toOpaque()
    let failure = pthread_create(&thread, nil, ThreadBody.main, context)
    precondition(failure == 0, "pthread_create: \(String(cString: strerror(failure)))")
    pthread_detach(thread)
}

private final class ThreadBody {
    let run: @Sendable () -> Void

    init(_ run: @escaping @Sendable () -> Void) { self.run = run }

    static let main: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = { context in
        Unmanaged<ThreadBody>.fromOpaque(context!).takeRetainedValue().run()
        return nil
    }
}
