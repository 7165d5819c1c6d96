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
