import Base
import CLI
import Console
import Glibc
import Tools

@main
struct Main {
    static func main() {
        // A socket would otherwise take the place of a closed standard stream, and receive the output.
        for descriptor in STDIN_FILENO...STDERR_FILENO where fcntl(descriptor, F_GETFD) < 0 {
            _ = open("/dev/null", descriptor == STDIN_FILENO ? O_WRONLY : O_RDONLY)
        }
        // The arguments as they are: Swift's own would repair what is no UTF-8, and a value may be any bytes.
        let words = (1..<max(1, Int(CommandLine.argc))).compactMap { CommandLine.unsafeArgv[$0] }.map { word in
            Bytes(copying: UnsafeRawBufferPointer(start: word, count: strlen(word)))
        }
        // Every user of the machine can read a process's arguments.
        for (word, offset) in PasswordArguments.find(in: words) {
            (CommandLine.unsafeArgv[word + 1]! + offset).update(repeating: CChar(UInt8(ascii: "x")), count: words[word].count - offset)
        }
        _ = Interrupts.ignoredAtStart
        CommandGuard.runIfRequested(words)
        exit(Program().run(words).rawValue)
    }
}
