import Glibc
import Synchronization

/// This process's credentials, read again when their files change. Connections that are there keep what they began with.
///
/// From any thread.
public final class CredentialStore: Sendable {
    public let files: CredentialFiles
    private let state: Mutex<(credentials: Credentials, revoked: Set<String>, stamps: [Stamp])>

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

    public init(_ files: CredentialFiles) throws(TLSFailure) {
        self.files = files
        let stamps = Self.stamps(of: files)
        let credentials = try Credentials(files)
        state = Mutex((credentials, credentials.revoked, stamps))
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
    /// half written, changes nothing.
    public func refresh() -> Result<Credentials, TLSFailure>? {
        let stamps = Self.stamps(of: files)
        guard state.withLock({ $0.stamps != stamps }) else { return nil }
        let new = Result { () throws(TLSFailure) in
            let new = try Credentials(files)
            guard let old = current.own, old.mayServe, new.own?.name != old.name || new.own?.mayServe != true else { return new }
            throw TLSFailure("\(files.certificate ?? "the certificate") is not for the member \(old.name)")
        }
        // `new` reports a list that cannot be read.
        let revoked = try? files.revocations.map(Credentials.revoked)
        state.withLock {
            $0.stamps = stamps
            $0.revoked = revoked ?? $0.revoked
            if case .success(let credentials) = new { $0.credentials = credentials }
        }
        return new
    }

    private static func stamps(of files: CredentialFiles) -> [Stamp] {
        [files.certificate, files.key, files.authorities, files.revocations].compactMap { $0 }.map(Stamp.init)
    }
}

extension CredentialStore: Equatable {
    public static func == (a: CredentialStore, b: CredentialStore) -> Bool { a === b }
}
