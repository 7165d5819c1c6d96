#if NIO
import GRPCNIOTransportHTTP2Posix
import Synchronization

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Reads the TLS files for each new connection of one client.
final class TLSLoader: Sendable {
    typealias Security = HTTP2ClientTransport.Posix.TransportSecurity

    private let tls: Swiftwater.TLS?
    private let lastUsable: Mutex<Security>

    init(_ tls: Swiftwater.TLS?) throws {
        self.tls = tls
        lastUsable = Mutex(try Self.load(tls))
    }

    /// Keeps the last usable set: during a renewal a file may be missing, or the certificate may not match the key yet.
    func current() -> Security {
        lastUsable.withLock { security in
            if let fresh = try? Self.load(tls) { security = fresh }
            return security
        }
    }

    private static func load(_ tls: Swiftwater.TLS?) throws -> Security {
        switch tls?.source {
        case nil: .plaintext
        case .custom(let security): security
        case .files(let caFile, let identity): try load(caFile: caFile, identity: identity)
        }
    }

    private static func load(caFile: String?, identity: (certificateFile: String, keyFile: String)?) throws -> Security {
        let roots: TLSConfig.TrustRootsSource =
            try caFile.map { .certificates([.bytes(try read($0, setting: "caFile"), format: .pem)]) } ?? .systemDefault
        let anonymous = Security.tls { $0.trustRoots = roots }
        if let caFile { try verify(anonymous, problem: "caFile '\(caFile)' has no PEM certificate; name the authority's ca.crt") }
        guard let (certificateFile, keyFile) = identity else { return anonymous }
        let certificate = try read(certificateFile, setting: "certificateFile")
        let key = try read(keyFile, setting: "keyFile")
        guard !String(decoding: key, as: UTF8.self).contains("ENCRYPTED") else {
            throw SwiftwaterError(.invalidArgument, "keyFile '\(keyFile)' is encrypted; decrypt it with `openssl pkey`")
        }
        let mutual = Security.mTLS(certificateChain: [.bytes(certificate, format: .pem)], privateKey: .bytes(key, format: .pem)) {
            $0.trustRoots = roots
        }
        let pair = "certificateFile '\(certificateFile)' and keyFile '\(keyFile)'"
        try verify(mutual, problem: "\(pair) are not a PEM certificate and its key; `swiftwater certs client` makes a pair")
        return mutual
    }

    private static func read(_ path: String, setting: String) throws -> [UInt8] {
        // Such text may be a private key, so the message leaves it out. The last marker is PEM's first line in Base64.
        guard !path.contains(where: \.isNewline), !path.contains("-----BEGIN"), !path.hasPrefix("LS0tLS1CRUdJTi") else {
            let remedy = "pass the path of a file, or use TLS(_:) for certificates in memory"
            throw SwiftwaterError(.invalidArgument, "\(setting) contains PEM text or a line break; \(remedy)")
        }
        guard let content = FileManager.default.contents(atPath: path) else {
            throw SwiftwaterError(.invalidArgument, "cannot read \(setting) '\(path)'; check the path and its permissions")
        }
        let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]
        return Array(content.trimmingPrefix(byteOrderMark))
    }

    /// gRPC parses the settings when it makes a transport. This one never runs, so it connects nowhere.
    private static func verify(_ security: Security, problem: String) throws {
        guard (try? HTTP2ClientTransport.Posix(target: .dns(host: "unused.invalid"), transportSecurity: security)) != nil else {
            throw SwiftwaterError(.invalidArgument, problem)
        }
    }
}
#endif
