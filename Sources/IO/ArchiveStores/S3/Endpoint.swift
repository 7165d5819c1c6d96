/// `http[s]://HOST[:PORT][/PATH]`
struct Endpoint {
    let scheme: String
    let server: String
    /// Empty, or with a slash before each step.
    let path: String

    init?(_ text: String) {
        let scheme = text.prefix { $0 != ":" }.lowercased()
        guard ArchiveURL.isURL(text), scheme == "http" || scheme == "https" else { return nil }
        let steps = text.dropFirst(scheme.count + 3).split(separator: "/")
        guard let server = steps.first, steps.allSatisfy(\.isServerName) else { return nil }
        self.scheme = scheme
        self.server = String(server)
        path = steps.dropFirst().map { "/\($0)" }.joined()
    }
}
