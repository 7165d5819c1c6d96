import Glibc

/// Runs `cleanUp` if SIGINT, SIGTERM or SIGHUP ends the process before `end`. Signals that are ignored, or that the command handles
/// itself, are left alone.
package struct StopCleanup {
    private let interrupts: Interrupts?

    package init(_ cleanUp: @escaping @Sendable () -> Void) {
        let signals = [SIGINT, SIGTERM, SIGHUP].filter(Self.hasDefaultAction)
        guard !signals.isEmpty else {
            interrupts = nil
            return
        }
        interrupts = Interrupts(signals) { number in
            cleanUp()
            signal(number, SIG_DFL)
            kill(getpid(), number)
            // The first process of a container survives its own signal.
            _exit(128 + number)
        }
    }

    package func end() { interrupts?.end() }

    private static func hasDefaultAction(_ number: Int32) -> Bool {
        var action = sigaction()
        return sigaction(number, nil, &action) == 0 && action.__sigaction_handler.sa_handler == nil
    }
}
