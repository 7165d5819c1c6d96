import CUV
import Glibc

/// Makes standard input deliver single keys, without echo. Ctrl-Z is off, because it would leave the shell in that state.
///
/// It is in this module because the compiler attributes `termios` to libuv's headers.
public struct KeyInput {
    private var saved = termios()

    /// Nil if standard input is no terminal.
    public init?() {
        guard tcgetattr(STDIN_FILENO, &saved) == 0 else { return nil }
        var raw = saved
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO)
        withUnsafeMutableBytes(of: &raw.c_cc) { $0[Int(VSUSP)] = 0 }
        tcsetattr(STDIN_FILENO, TCSANOW, &raw)
    }

    public func restore() { withUnsafePointer(to: saved) { _ = tcsetattr(STDIN_FILENO, TCSAFLUSH, $0) } }
}
