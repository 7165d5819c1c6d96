import Glibc
import Synchronization

/// This process's credentials, read again when their files change. Connections that are there keep what they began with.
///
/// From any thread.
public final class CredentialStore: Sendable {
    private let source: Mutex<CredentialFiles>
    private let state: Mutex<(credentials: Credentials, revoked: Set<String>, stamps: [Stamp], hasFailed: Bool)>

    /// What changes when somebody writes a file, or puts another one in its place.
    private struct Stamp: Hashable {
        var inode: UInt = 0
        var size = 0
        var seconds = 0
        var nanoseconds = 0

        init(_ path: String) {
            var found = stat()
            guard stat(path, &found) == 0 else { return }
            (inode, size) = (UInt(found.st_ino), Int(found.st_size))
            (seconds, nanoseconds) = (found.st_ctim.tv_sec, found.st_ctim.tv_nsec)
        }
    }

    public init(_ files: CredentialFiles, policy: TLSPolicy = TLSPolicy()) throws(TLSFailure) {
        source = Mutex(files)
        let stamps = Self.stamps(of: files)
        let credentials = try Credentials(files, policy: policy)
        state = Mutex((credentials, credentials.revoked, stamps, false))
    }

    /// Other files take effect at the next `refresh`.
    public var files: CredentialFiles {
        get { source.withLock { $0 } }
        set { source.withLock { $0 = newValue } }
    }

    public var current: Credentials { state.withLock { $0.credentials } }

    /// The newest list of revoked certificates that could be read, also while another file cannot be used.
    public var revoked: Set<String> { state.withLock { $0.revoked } }

    /// The newest that can be used. Reads files.
    public var refreshed: Credentials {
        _ = refresh()
        return current
    }

    /// Reads the files if they have changed since they were read last; nil: they have not. What cannot be used, such as a file that is
    /// half written, changes nothing. A failure is reported once, but each call tries again: its cause may pass, like a lack of descriptors.
    public func refresh() -> Result<Credentials, TLSFailure>? {
        let stamps = Self.stamps(of: files)
        let (areChanged, hasFailed) = state.withLock { ($0.stamps != stamps, $0.hasFailed) }
        guard areChanged || hasFailed else { return nil }
        let new = Result { () throws(TLSFailure) in
            let new = try Credentials(files, policy: current.policy)
            guard new.policy.identifiesMembers else { return new }
            guard let old = current.own, old.mayServe, new.own?.name != old.name || new.own?.mayServe != true else { return new }
            throw TLSFailure("\(files.certificate ?? "the certificate") is not for the member \(old.name)")
        }
        // `new` reports a list that cannot be read.
        let revoked = try? files.revocations.map(Credentials.revoked)
        return state.withLock {
            $0.stamps = stamps
            $0.revoked = revoked ?? $0.revoked
            $0.hasFailed = true
            if case .success(let credentials) = new { ($0.credentials, $0.hasFailed) = (credentials, false) }
            return areChanged || !$0.hasFailed ? new : nil
        }
    }

    private static func stamps(of files: CredentialFiles) -> [Stamp] {
        [files.certificate, files.key, files.authorities, files.revocations].compactMap { $0 }.map(Stamp.init)
    }
}

extension CredentialStore: Equatable {
    public static func == (a: CredentialStore, b: CredentialStore) -> Bool { a === b }
}
