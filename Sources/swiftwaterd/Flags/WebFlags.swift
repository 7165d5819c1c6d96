import ArgumentParser
import Gateway

struct WebFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "The only Host values accepted in plaintext HTTP, or * for all. Replaces the check of --http-names.", valueName: "host,…"))
    var httpAllowedHosts: CommaList<String>?

    @Option(
        help: ArgumentHelp(
            "Web sites that may use etcd's JSON API, metrics and probes: * for all, or anonymous for all without a certificate.",
            valueName: "origin,…"))
    var cors: CommaList<String>?

    @Flag(help: "Accept any Host over TLS, and on etcd's JSON API and metrics unless a web page sends the request.")
    var skipEtcdHostCheck = false

    @Flag(help: "Turn off the JSON APIs and the dashboard. Metrics and probes remain.")
    var disableJson = false

    @Flag(help: "Serve /metrics without a user.")
    var publicMetrics = false

    var access: WebAccess {
        var access = WebAccess()
        access.allowedHosts = httpAllowedHosts?.values.map { $0.lowercased() }
        access.skipsEtcdHostCheck = skipEtcdHostCheck
        access.allowedOrigins = cors?.values ?? []
        (access.servesJSON, access.hasPublicMetrics) = (!disableJson, publicMetrics)
        return access
    }
}
