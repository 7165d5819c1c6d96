import Glibc

/// A value that the user gave to one of etcd's flags, in the syntax of the command line.
struct EtcdValue {
    enum Source: Equatable {
        case commandLine
        case variable(String)
        /// PATH:LINE.
        case file(String)
    }

    let flag: EtcdFlag
    /// The name as the user wrote it, without leading dashes.
    let spelling: String
    let text: String
    let source: Source

    init(flag: EtcdFlag, spelling: String, text: String, source: Source) {
        (self.flag, self.spelling, self.source) = (flag, spelling, source)
        self.text = flag.kind == .urls || flag.name == "initial-cluster" ? Self.withBareIPv4(text) : text
    }

    /// Cilium brackets a pod's address in either family. Clients built with a current Go refuse such URLs, so they are not passed on.
    private static func withBareIPv4(_ urls: String) -> String {
        urls.split(separator: "[").dropFirst().reduce(urls) { urls, rest in
            let host = String(rest.prefix { $0 != "]" })
            var address = in_addr()
            return inet_pton(AF_INET, host, &address) == 1 ? urls.replacing("://[\(host)]:", with: "://\(host):") : urls
        }
    }

    /// Where the user finds it.
    var origin: String {
        switch source {
        case .commandLine: "--\(spelling)"
        case .variable(let name): name
        case .file(let place): "\(spelling) (\(place))"
        }
    }

    func validate() throws(EtcdFailure) {
        guard let problem = flag.problem(with: text) else { return }
        guard source == .commandLine else { throw EtcdFailure("invalid value \(text.quoted) for \(origin): \(problem)") }
        throw EtcdFailure("invalid value \(text.quoted) for flag -\(spelling): \(problem)", exitCode: 2)
    }
}
