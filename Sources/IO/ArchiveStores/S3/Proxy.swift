import Archive
import Base
import Files

/// An HTTP proxy that opens tunnels with CONNECT (RFC 9110, 9.3.6).
struct Proxy: Sendable {
    /// Without the user.
    let url: String
    let user: String?
    let password: String?

    /// Nil if the settings name no proxy. No error repeats the URL, which may hold a password.
    init?(_ settings: ProxySettings) throws(ArchiveError) {
        guard let text = settings.url else {
            guard settings.passwordFile == nil else { throw Self.usage("--archive-proxy-password-file requires --archive-proxy") }
            return nil
        }
        let malformed = Self.usage("--archive-proxy must be http://[USER@]HOST:PORT or https://[USER@]HOST:PORT")
        let scheme = text.prefix { $0 != ":" }.lowercased()
        guard ArchiveURL.isURL(text), scheme == "http" || scheme == "https" else { throw malformed }
        let parts = text.dropFirst(scheme.count + 3).dropLast(text.hasSuffix("/") ? 1 : 0).split(separator: "@")
        let name = parts.dropLast().joined(separator: "@")
        guard !name.contains(":") else {
            throw Self.usage("--archive-proxy must not contain a password: put it in a file, and set --archive-proxy-password-file")
        }
        guard let server = parts.last, server.isServerName, let address = try? HostPort(parsing: String(server)) else { throw malformed }
        url = "\(scheme)://\(address)"
        guard let file = settings.passwordFile else {
            guard name.isEmpty else { throw Self.usage("--archive-proxy names a user, so it requires --archive-proxy-password-file") }
            user = nil
            password = nil
            return
        }
        guard !name.isEmpty else {
            throw Self.usage("--archive-proxy-password-file requires a user: --archive-proxy http://USER@HOST:PORT")
        }
        user = ArchiveURL.decoded(name[...])
        password = try Self.password(in: file)
    }

    private static func password(in file: String) throws(ArchiveError) -> String {
        let content: [UInt8]
        do { content = try File.text(at: file) } catch { throw usage("--archive-proxy-password-file: cannot read \(file): \(error)") }
        let lines = String(decoding: content, as: UTF8.self).split(whereSeparator: \.isNewline)
        guard lines.count == 1, !content.contains(0) else {
            throw usage("--archive-proxy-password-file: \(file) must hold one line, the password")
        }
        return String(lines[0])
    }

    private static func usage(_ problem: String) -> ArchiveError { ArchiveError(.usage, problem, namesFlag: true) }
}

extension StringProtocol {
    /// Whether it has only the characters of a host and a port.
    var isServerName: Bool { allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-._:[]".contains($0)) } }
}
