import Archive
import Glibc
import Synchronization

/// Keeps a service's credentials, and renews them halfway through their life. While the service fails, they serve until they expire.
final class TemporaryCredentials: Sendable {
    private struct Held {
        let credentials: AWSProfile.Credentials
        /// In milliseconds since 1970.
        let expiry: UInt64
        var renewal: UInt64
    }

    private static let retryMs: UInt64 = 60_000

    private let service: CredentialService
    private let held = Mutex<Held?>(nil)

    init(_ service: CredentialService) { self.service = service }

    /// Blocks while any thread renews them.
    func current(_ pool: CurlPool) throws(ArchiveError) -> AWSProfile.Credentials {
        try held.withLock { held throws(ArchiveError) in
            let now = UInt64(time(nil)) * 1_000
            if let held, now < held.renewal { return held.credentials }
            do throws(ArchiveError) {
                let (credentials, expiry) = try service.fetch(pool)
                held = Held(credentials: credentials, expiry: expiry, renewal: (now + expiry) / 2)
                return credentials
            } catch {
                guard var old = held, now < old.expiry else { throw error }
                old.renewal = min(now + Self.retryMs, (now + old.expiry) / 2)
                held = old
                return old.credentials
            }
        }
    }

    /// S3 has rejected them, so the next request fetches new ones.
    func discard() { held.withLock { $0 = nil } }
}
