import Archive
import Base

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

    /// The files are read each time, so that another program can renew temporary credentials.
    func credentials() throws(ArchiveError) -> Credentials {
        let names = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"]
        var values = names.map { variable($0.uppercased()) }
        if values[0] == nil, values[1] == nil {
            let profile = try profile()
            values = names.map { profile[$0] }
        }
        guard let id = values[0], let secret = values[1] else {
            throw ArchiveError(
                .usage,
                "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add them to [\(name)] in "
                    + (credentialsFile ?? "the file named by AWS_SHARED_CREDENTIALS_FILE"))
        }
        // They become part of a header.
        guard (id + (values[2] ?? "")).utf8.allSatisfy({ 0x20..<0x7f ~= $0 }) else {
            throw ArchiveError(.usage, "the S3 access key ID or session token contains characters that are not printable ASCII")
        }
        return Credentials(id: id, secret: secret, token: values[2])
    }

    private var name: String { variable("AWS_PROFILE") ?? variable("AWS_DEFAULT_PROFILE") ?? "default" }
    private var credentialsFile: String? { variable("AWS_SHARED_CREDENTIALS_FILE") ?? variable("HOME").map { "\($0)/.aws/credentials" } }
    private var configFile: String? { variable("AWS_CONFIG_FILE") ?? variable("HOME").map { "\($0)/.aws/config" } }

    private func variable(_ name: String) -> String? { environment(name).map(\.trimmed).flatMap { $0.isEmpty ? nil : $0 } }

    private func profile() throws(ArchiveError) -> [String: String] {
        var settings: [String: String] = [:]
        let files = [(configFile, ["profile \(name)"] + (name == "default" ? [name] : [])), (credentialsFile, [name])]
        for case (let path?, let sections) in files {
            let content: Bytes?
            do { content = try SmallFile.read(path) } catch {
                // A service's HOME is often closed to it.
                guard variable("AWS_CONFIG_FILE") == path || variable("AWS_SHARED_CREDENTIALS_FILE") == path else { continue }
                throw error
            }
            settings.merge(Self.settings(in: SmallFile.text(of: content ?? Bytes()), sections: sections)) { $1 }
        }
        return settings
    }

    /// INI. The lines that are indented under a name without a value belong to that name, and are skipped.
    static func settings(in text: String, sections: [String]) -> [String: String] {
        var (settings, isWanted, nesting) = ([String: String](), false, Int?.none)
        for whole in text.split(whereSeparator: \.isNewline) {
            let (line, indent) = (whole.trimmed, whole.prefix(while: \.isWhitespace).count)
            if line.isEmpty || line.hasPrefix("#") || line.hasPrefix(";") || indent > nesting ?? .max { continue }
            nesting = nil
            if line.hasPrefix("[") {
                let words = line.dropFirst().prefix { $0 != "]" }.split(whereSeparator: \.isWhitespace)
                isWanted = sections.contains(words.joined(separator: " ").filter { $0 != "\"" })
            } else if let split = line.firstIndex(where: { $0 == "=" || $0 == ":" }) {
                let words = line[split...].dropFirst().split(whereSeparator: \.isWhitespace)
                var value = words.prefix { !$0.hasPrefix("#") && !$0.hasPrefix(";") }.joined(separator: " ")
                if value.count > 1, value.first == value.last, value.first == "\"" || value.first == "'" {
                    value = String(value.dropFirst().dropLast())
                }
                if value.isEmpty { nesting = indent } else if isWanted { settings[line[..<split].trimmed.lowercased()] = value }
            }
        }
        return settings
    }
}
