/// `--archive-proxy` and `--archive-proxy-password-file`, as they were given. An empty value counts as none.
public struct ProxySettings: Sendable {
    public let url: String?
    public let passwordFile: String?

    public init(url: String? = nil, passwordFile: String? = nil) {
        self.url = url?.isEmpty == false ? url : nil
        self.passwordFile = passwordFile?.isEmpty == false ? passwordFile : nil
    }

    /// The options that give a command the same settings.
    public var arguments: [String] {
        var words: [String] = []
        if let url { words += ["--archive-proxy", url] }
        if let passwordFile { words += ["--archive-proxy-password-file", passwordFile] }
        return words
    }
}
