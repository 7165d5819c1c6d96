import Archive
import Base
import Files
import Glibc

/// STS or a container's agent. Only variables name one: no metadata address is a default.
struct CredentialService: CredentialSource {
    private enum Kind {
        /// docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRoleWithWebIdentity.html
        case webIdentity(role: String, session: String)
        /// docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html
        case container(token: String?)
    }

    /// The agents of ECS and of EKS Pod Identity, which speak plain HTTP.
    private static let agents = ["localhost", "::1", "169.254.170.2", "169.254.170.23", "fd00:ec2::23"]

    private let kind: Kind
    private let url: String
    /// Read for every request, because the kubelet replaces it.
    private let tokenFile: String?
    /// Only for STS. A container's agent is always asked directly.
    private let route: Route

    /// Nil if no variable asks for one. Contacts nobody.
    init?(_ profile: AWSProfile, region: String, route: Route) throws(ArchiveError) {
        self.route = route
        if let file = profile.variable("AWS_WEB_IDENTITY_TOKEN_FILE") {
            guard let role = profile.variable("AWS_ROLE_ARN") else {
                throw ArchiveError(.usage, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN")
            }
            (kind, tokenFile) = (.webIdentity(role: role, session: profile.variable("AWS_ROLE_SESSION_NAME") ?? "swiftwater"), file)
            url = profile.variable("AWS_ENDPOINT_URL_STS") ?? profile.variable("AWS_ENDPOINT_URL") ?? AWSProfile.amazon("sts", in: region)
            guard isSecure || url.lowercased().hasPrefix("http://") else {
                throw ArchiveError(.usage, "the STS endpoint must be http://HOST[:PORT] or https://HOST[:PORT]")
            }
        } else if let given = profile.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI") {
            (kind, url) = (.container(token: profile.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN")), given)
            tokenFile = profile.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")
            guard isSecure || url.lowercased().hasPrefix("http://") && isAgent else {
                throw ArchiveError(.usage, "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, or http to loopback or an ECS or EKS agent")
            }
        } else {
            return nil
        }
        _ = try token()
    }

    private var isSecure: Bool { url.lowercased().hasPrefix("https://") }
    private var server: String { String(url.split { "/?#".contains($0) }.dropFirst().first ?? "") }

    private var isAgent: Bool {
        guard let address = HostPort(server) ?? HostPort("\(server):80") else { return false }
        var number = in_addr()
        return Self.agents.contains(address.host) || address.isLoopback && inet_pton(AF_INET, address.host, &number) == 1
    }

    private func token() throws(ArchiveError) -> String? {
        var token: String? = if case .container(let given) = kind { given } else { nil }
        if let tokenFile {
            do { token = String(decoding: try File.text(at: tokenFile), as: UTF8.self).trimmed } catch {
                guard error.isMissing else { throw ArchiveError(.usage, "cannot read \(tokenFile): \(error)") }
                token = nil
            }
            guard token?.isEmpty == false else { throw ArchiveError(.usage, "the AWS token file \(tokenFile) is missing or empty") }
        }
        guard token?.fitsHeader != false else {
            throw ArchiveError(.usage, "the AWS token contains characters that are not printable ASCII")
        }
        return token
    }

    func fetch(_ pool: CurlPool) throws(ArchiveError) -> IssuedCredentials {
        let response = ask(pool, token: try token())
        guard response.status == 0 else { return try IssuedCredentials(response, from: server) }
        let target = "\(server) for S3 credentials"
        if case .container = kind { throw ArchiveError(.unavailable, "cannot reach \(target): \(response.reason)") }
        throw ArchiveError(.unavailable, route.explain(response, from: target))
    }

    private func ask(_ pool: CurlPool, token: String?) -> CurlPool.Response {
        switch kind {
        case .container:
            return pool.perform("GET", url, headers: token.map { ["Authorization: \($0)"] } ?? [], body: Bytes(), patience: 5, via: nil)
        case .webIdentity(let role, let session):
            let form =
                "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=\(S3Client.escaped(role))"
                + "&RoleSessionName=\(S3Client.escaped(session))&WebIdentityToken=\(S3Client.escaped(token ?? ""))"
            let headers = ["Content-Type: application/x-www-form-urlencoded", "Expect:"]
            return pool.perform("POST", url, headers: headers, body: Bytes(utf8: form), patience: 10, via: route.proxy)
        }
    }
}
