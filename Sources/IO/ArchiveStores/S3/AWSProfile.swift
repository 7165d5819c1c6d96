import Archive
import Base
import Files

/// The settings that AWS's own tools read: variables first, then the profile in the credentials file and in the config file.
struct AWSProfile: Sendable {
    struct Credentials: Equatable {
        var id: String
        var secret: String
        var token: String?
    }

    private let environment: @Sendable (String) -> String?

    init(environment: @escaping @Sendable (String) -> String?) { self.environment = environment }

    func setting(_ name: String, variables: [String]) throws(ArchiveError) -> String? {
        if let value = variables.lazy.compactMap(variable).first { return value }
        return try profile()[name]
    }

    /// In the order of docs.aws.amazon.com/sdkref/latest/guide/feature-ss-endpoints.html.
    func endpoint() throws(ArchiveError) -> String? {
        if let value = variable("AWS_ENDPOINT_URL_S3") ?? variable("AWS_ENDPOINT_URL") { return value }
        let profile = try profile()
        guard let services = profile["services"] else { return profile["endpoint_url"] }
        let settings = Self.settings(in: try text(of: configFile), sections: ["services \(services)"])
        // Falling back would send the data to another server than was meant.
        guard !settings.isEmpty else {
            throw ArchiveError(.usage, "the AWS profile \(name) refers to [services \(services)], which the config file does not define")
        }
        return settings["s3.endpoint_url"] ?? profile["endpoint_url"]
    }

    /// The domain of each partition, by the start of its regions' names, as in botocore's partitions.json.
    private static let partitions = [
        "cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov",
        "eu-isoe-": "cloud.adc-e.uk", "us-isof-": "csp.hci.ic.gov",
    ]

    static func amazon(_ service: String, in region: String) -> String {
        let domain = partitions.first { region.hasPrefix($0.key) }?.value ?? "amazonaws.com"
        return "https://\(service).\(region).\(domain)"
    }

    /// Whether a key is given, even in part.
    func hasKey() throws(ArchiveError) -> Bool { try keyParts().prefix(2).contains { $0 != nil } }

    private func keyParts() throws(ArchiveError) -> [String?] {
        let names = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"]
        var values = names.map { variable($0.uppercased()) }
        if values[0] == nil, values[1] == nil {
            let profile = try profile()
            values = names.map { profile[$0] }
        }
        return values
    }

    /// The files are read each time, so that another program can renew temporary credentials.
    func credentials() throws(ArchiveError) -> Credentials {
        let values = try keyParts()
        guard let id = values[0], let secret = values[1] else {
            let file = credentialsFile ?? "the file named by AWS_SHARED_CREDENTIALS_FILE"
            let remedies = [
                "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add them to [\(name)] in \(file)",
                "To use the role of an EC2 instance, add ?credentials=instance to the URL",
            ]
            throw ArchiveError(.usage, (remedies + ignoredSources).joined(separator: ". "))
        }
        guard (id + (values[2] ?? "")).fitsHeader else {
            throw ArchiveError(.usage, "the S3 access key ID or session token contains characters that are not printable ASCII")
        }
        return Credentials(id: id, secret: secret, token: values[2])
    }

    var name: String { variable("AWS_PROFILE") ?? variable("AWS_DEFAULT_PROFILE") ?? "default" }
    private var credentialsFile: String? { variable("AWS_SHARED_CREDENTIALS_FILE") ?? variable("HOME").map { "\($0)/.aws/credentials" } }
    private var configFile: String? { variable("AWS_CONFIG_FILE") ?? variable("HOME").map { "\($0)/.aws/config" } }

    func variable(_ name: String) -> String? { environment(name).map(\.trimmed).flatMap { $0.isEmpty ? nil : $0 } }

    func profile() throws(ArchiveError) -> [String: String] {
        let config = Self.settings(in: try text(of: configFile), sections: ["profile \(name)"] + (name == "default" ? [name] : []))
        return config.merging(Self.settings(in: try text(of: credentialsFile), sections: [name])) { $1 }
    }

    private func text(of path: String?) throws(ArchiveError) -> String {
        guard let path else { return "" }
        do { return String(decoding: try File.text(at: path), as: UTF8.self) } catch {
            // A service's HOME is often closed to it.
            let isNamed = variable("AWS_CONFIG_FILE") == path || variable("AWS_SHARED_CREDENTIALS_FILE") == path
            guard error.isBadText || isNamed && !error.isMissing else { return "" }
            throw ArchiveError(.usage, "cannot read \(path): \(error)")
        }
    }

    /// INI. A setting that is indented under a name without a value is returned as `name.setting`.
    /// A wrapper around an INI library would be as long.
    static func settings(in text: String, sections: [String]) -> [String: String] {
        var (settings, isWanted) = ([String: String](), false)
        var parent: (name: String, indent: Int)?
        for whole in text.split(whereSeparator: \.isNewline) {
            let (line, indent) = (whole.trimmed, whole.prefix(while: \.isWhitespace).count)
            if line.isEmpty || line.hasPrefix("#") || line.hasPrefix(";") { continue }
            if indent <= parent?.indent ?? 0 { parent = nil }
            if line.hasPrefix("[") {
                let words = line.dropFirst().prefix { $0 != "]" }.split(whereSeparator: \.isWhitespace)
                isWanted = sections.contains(words.joined(separator: " ").filter { $0 != "\"" })
            } else if let split = line.firstIndex(where: { $0 == "=" || $0 == ":" }) {
                let words = line[split...].dropFirst().split(whereSeparator: \.isWhitespace)
                var value = words.prefix { !$0.hasPrefix("#") && !$0.hasPrefix(";") }.joined(separator: " ")
                if value.count > 1, value.first == value.last, value.first == "\"" || value.first == "'" {
                    value = String(value.dropFirst().dropLast())
                }
                let name = (parent.map { "\($0.name)." } ?? "") + line[..<split].trimmed.lowercased()
                if value.isEmpty { parent = parent ?? (name, indent) } else if isWanted { settings[name] = value }
            }
        }
        return settings
    }
}
