import Archive
import Base

/// A server that issues temporary credentials.
protocol CredentialSource: Sendable {
    /// Blocks.
    func fetch(_ pool: CurlPool) throws(ArchiveError) -> IssuedCredentials
}

/// The response of STS, of a container's agent, or of the instance metadata service.
struct IssuedCredentials {
    let credentials: AWSProfile.Credentials
    /// In milliseconds since 1970.
    let expiry: UInt64

    init(_ response: CurlPool.Response, from server: String) throws(ArchiveError) {
        let json = try? JSONText(reading: response.body)
        func field(_ name: String) -> String? {
            if case .string(let text)? = json?[name] { text } else { S3XML(response.body)[name]?.trimmed }
        }
        // The metadata service reports a role that it cannot assume with status 200.
        guard response.status == 200, field("AccessKeyId") != nil || field("Message") == nil else {
            // The Pod Identity agent explains in plain text, and ECS's in JSON with other names.
            let plain = String(decoding: response.body.array.prefix(300), as: UTF8.self).trimmed
            let message = field("Message") ?? field("message") ?? (plain.first.map("<{".contains) == false ? plain : nil)
            let said = [field("Code") ?? field("code") ?? "HTTP \(response.status)", message].compactMap { $0 }.joined(separator: ": ")
            let mayPass = response.status >= 429 || ["IDPCommunicationError", "InvalidIdentityToken", "Throttling"].contains(field("Code"))
            throw ArchiveError(mayPass ? .unavailable : .denied, "\(server) issued no S3 credentials: \(said.printable)")
        }
        guard let id = field("AccessKeyId"), let secret = field("SecretAccessKey"), let session = field("SessionToken") ?? field("Token"),
            (id + session).fitsHeader, let expiry = try? WallTime.parse(field("Expiration") ?? "")
        else { throw ArchiveError(.unavailable, "\(server) sent malformed S3 credentials") }
        credentials = AWSProfile.Credentials(id: id, secret: secret, token: session)
        self.expiry = expiry
    }
}
