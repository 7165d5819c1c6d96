/// How requests get to S3 and STS: directly, or through the proxy.
struct Route: Sendable {
    private static let variables = ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy", "HTTP_PROXY", "http_proxy"]

    let proxy: Proxy?
    /// A variable that names a proxy for other programs. It is never obeyed, so that no inherited setting diverts the store's data.
    private let variable: String?

    init(proxy: Proxy?, _ profile: AWSProfile) {
        self.proxy = proxy
        variable = Self.variables.first { profile.variable($0) != nil }
    }

    /// Says why a request to `target` got no response, and what to do.
    func explain(_ response: CurlPool.Response, from target: String) -> String {
        guard let proxy else {
            let remedy = variable.map { ". \($0) is ignored: to use a proxy, set --archive-proxy or SWIFTWATER_ARCHIVE_PROXY" }
            return "cannot reach \(target): \(response.reason)\(remedy ?? "")"
        }
        let cause =
            switch response.tunnelStatus {
            case 401, 407: "it demands a valid user and password. Check --archive-proxy and --archive-proxy-password-file"
            case 403: "it forbids the tunnel. Allow CONNECT to that host and port"
            default: response.reason
            }
        return "cannot reach \(target) through the proxy \(proxy.url): \(cause)"
    }
}
