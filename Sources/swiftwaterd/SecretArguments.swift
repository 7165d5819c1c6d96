import Glibc

/// Every user of the host can read a process's arguments, so the secrets among them are overwritten.
enum SecretArguments {
    /// The arguments as they were given, each with its terminator. They may be any bytes.
    static let original: [[CChar]] = (0..<Int(CommandLine.argc)).compactMap { CommandLine.unsafeArgv[$0] }.map {
        Array(UnsafeBufferPointer(start: $0, count: strlen($0) + 1))
    }

    /// Under both names. A discovery URL ends in its token, and a discovery user or proxy may include a password.
    private static let flags = [
        "cluster-token", "initial-cluster-token", "discovery", "discovery-token", "discovery-user", "discovery-password", "discovery-proxy",
    ]

    static func mask() {
        let words = original.map { $0.dropLast().map(UInt8.init(truncatingIfNeeded:)) }
        for (place, word) in words.enumerated().dropFirst() where word.first == UInt8(ascii: "-") {
            let flag = word.prefix { $0 != UInt8(ascii: "=") }
            let name = String(decoding: flag, as: UTF8.self).drop { $0 == "-" }.trimmingPrefix(EtcdFlag.experimental)
            guard flags.contains(String(name)) else { continue }
            let (holder, offset) = flag.count < word.count ? (place, flag.count + 1) : (place + 1, 0)
            guard holder < words.count, let start = CommandLine.unsafeArgv[holder] else { continue }
            (start + offset).update(repeating: CChar(UInt8(ascii: "x")), count: words[holder].count - offset)
        }
    }
}
