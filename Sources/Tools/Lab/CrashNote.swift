import Glibc

/// A text that is written to standard error if its thread crashes. Several seeds run at a time, and a backtrace names none of them.
enum CrashNote {
    private static let stackBytes = 64 << 10

    /// Holds each thread's text.
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        pthread_key_create(&key, nil)
        return key
    }()

    /// The handlers that print the backtrace, by signal number.
    nonisolated(unsafe) private static let previous = UnsafeMutablePointer<sigaction>.allocate(capacity: Int(NSIG))

    private static let installation: Void = {
        var action = sigaction()
        action.sa_flags = SA_ONSTACK
        action.__sigaction_handler.sa_handler = { number in
            if let text = pthread_getspecific(CrashNote.key)?.assumingMemoryBound(to: CChar.self) {
                _ = write(STDERR_FILENO, text, strlen(text))
            }
            sigaction(number, CrashNote.previous + Int(number), nil)
            raise(number)
        }
        for number in [SIGILL, SIGTRAP, SIGABRT, SIGFPE, SIGBUS, SIGSEGV] { sigaction(number, &action, previous + Int(number)) }
    }()

    static func during<Result>(_ text: String, run body: () -> Result) -> Result {
        _ = installation
        // A stack overflow leaves the handler no room on the thread's own stack.
        var stack = stack_t(ss_sp: malloc(stackBytes), ss_flags: 0, ss_size: stackBytes)
        var previousStack = stack_t()
        sigaltstack(&stack, &previousStack)
        return "\(text)\n".withCString { text in
            pthread_setspecific(key, text)
            defer {
                pthread_setspecific(key, nil)
                sigaltstack(&previousStack, nil)
                free(stack.ss_sp)
            }
            return body()
        }
    }
}
