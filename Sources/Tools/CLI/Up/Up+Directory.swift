import Base
import Client
import Console
import Files
import FoundationEssentials
import Glibc
import TLS

/// Keeps a second `up` out of a directory.
struct DirectoryLock {
    private let descriptor: Int32

    /// Makes the directory when it is missing.
    init(_ directory: String) throws(ToolError) {
        try makeDirectory(directory)
        let path = directory + "/lock"
        let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else { throw ToolError(cannot: "open", path) }
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            close(descriptor)
            throw ToolError("another `swiftwater up` is running in \(directory)")
        }
        self.descriptor = descriptor
    }

    func release() { close(descriptor) }
}

/// Makes a directory and those it lies in.
package func makeDirectory(_ path: String) throws(ToolError) {
    if let objection = Folder.objection(toMaking: path) { throw ToolError(objection, code: .usage) }
    do { try Folder.make(path, mode: 0o755) } catch { throw ToolError("cannot make the directory \(error.path.abridged): \(error)") }
    guard access(path + "/", F_OK) == 0 else { throw ToolError("\(path) is not a directory") }
}

/// A small text file without its carriage returns; nil when there is none.
func readSmallFile(_ path: String) throws(ToolError) -> [UInt8]? {
    do { return try File.text(at: path).filter { $0 != 13 } } catch {
        guard error.code == ENOENT else { throw ToolError("cannot read \(path.abridged): \(error)") }
        return nil
    }
}

/// Gives a socket an IPv4 address; 0, or the error's number.
package func bindSocket(_ descriptor: Int32, to address: Endpoint) -> Int32 {
    var target = sockaddr_in()
    target.sin_family = sa_family_t(AF_INET)
    target.sin_port = address.port.bigEndian
    guard inet_pton(AF_INET, address.host, &target.sin_addr) == 1 else { return EINVAL }
    return withUnsafePointer(to: &target) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0 ? 0 : errno
        }
    }
}

extension Up {
    /// The cluster's file, if the directory holds a cluster already.
    static func stored(in directory: String) throws(UsageError) -> String? {
        do {
            return try readSmallFile(directory + "/cluster").map { String(decoding: $0, as: UTF8.self) }
        } catch {
            throw UsageError("\(error)")
        }
    }

    /// Checks that the members can be started here. True when the cluster is a new one.
    func prepare() throws(ToolError) -> Bool {
        guard access(server, X_OK) == 0 else {
            throw ToolError("\(server) is missing: it is built together with this program")
        }
        for member in plan.members {
            guard let text = try readSmallFile(plan.processFile(member)),
                let id = pid_t(String(decoding: text, as: UTF8.self).filter { !$0.isWhitespace }),
                Self.program(of: id) == server
            else { continue }
            throw ToolError(
                "\(member.name) is still running as process \(id) from an earlier start. Stop it first: kill \(id)")
        }
        for member in plan.members {
            if isTaken(member.address) {
                throw ToolError(
                    "the port of \(member.name), \(member.address), is in use; choose another --base-port")
            }
            if let http = member.http, isTaken(http) {
                throw ToolError(
                    "the dashboard's port of \(member.name), \(http), is in use. See --http-base-port")
            }
        }
        if plan.usesTLS { try makeCertificates() }
        return try readSmallFile(plan.directory + "/cluster") == nil
    }

    /// Those that are missing.
    private func makeCertificates() throws(ToolError) {
        let certificates = plan.certificates
        if !certificates.hasAuthority { _ = try certificates.makeAuthority("swiftwater up", days: 3650) }
        if access(certificates.revocations, F_OK) != 0 { try certificates.writeRevocations(nil, adding: []) }
        for name in plan.members.map(\.name) + [UpPlan.clientName] where access(certificates.certificate(name), F_OK) != 0 {
            let hosts = ["127.0.0.1", "localhost", "::1"]
            _ = try certificates.make(name, for: name == UpPlan.clientName ? .client : .member(hosts: hosts), days: 3650)
        }
    }

    /// For what `up` itself asks the members: by a member's certificate, which needs no user.
    func credentials() throws(ToolError) -> CredentialStore? {
        guard plan.usesTLS else { return nil }
        let (certificates, name) = (plan.certificates, plan.members[0].name)
        let files = CredentialFiles(
            certificate: certificates.certificate(name), key: certificates.key(name), authorities: certificates.authority)
        do { return try CredentialStore(files) } catch { throw ToolError("\(error)") }
    }

    /// What the page must show before it may disturb members. It stays the same, so that an open page goes on after a restart.
    func laboratoryToken() throws(ToolError) -> String {
        let path = plan.directory + "/token"
        if let bytes = try readSmallFile(path), !bytes.isEmpty {
            return String(decoding: bytes, as: UTF8.self).filter { !$0.isWhitespace }
        }
        let digits = (0..<32).map { _ in String(UInt8.random(in: 0..<16), radix: 16) }.joined()
        try writeSmallFile(path, digits + "\n", mode: 0o600)
        return digits
    }

    /// Whether somebody listens there already. (Only asked to say it early and in one line: a member that loses the
    /// race says so itself, and ends with 69.)
    private func isTaken(_ address: Endpoint) -> Bool {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var yes: Int32 = 1
        setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
        return bindSocket(descriptor, to: address) == EADDRINUSE
    }

    /// Writes a file that the cluster can do without for now.
    func note(_ text: String, in path: String) {
        do { try writeSmallFile(path, text) } catch { print("swiftwater up: \(error)") }
    }

    /// The file that a process runs; nil when there is no such process.
    package static func program(of id: pid_t) -> String? { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\(id)/exe") }

    /// Says that a member ended, with its last words and how to start it again by hand.
    func report(_ name: String, _ ending: ChildProcess.Ending) {
        guard let member = plan.members.first(where: { $0.name == name }) else { return }
        print("\(name) \(ending). The last lines of \(plan.log(member)):")
        for line in Self.lastLines(of: plan.log(member)) { print("  | \(line)") }
        let command = ([server] + plan.arguments(member)).map(Self.shellWord).joined(separator: " ")
        print("To start it again by hand: \(command)")
    }

    private static func shellWord(_ word: String) -> String {
        let isPlain = word.utf8.allSatisfy { byte in
            byte >= 0x80 || byte >= 0x30 && byte <= 0x39 || byte | 0x20 >= 0x61 && byte | 0x20 <= 0x7a
                || "/._-:,=@%+[]".utf8.contains(byte)
        }
        return isPlain && !word.isEmpty
            ? word
            : "'"
                + word.split(separator: "'", omittingEmptySubsequences: false)
                .joined(separator: "'\\''") + "'"
    }

    /// The end of a log: its last 16 KiB are looked at.
    package static func lastLines(of path: String) -> [String] {
        let lines = String(decoding: (try? File.read(path, from: -16 << 10, upTo: 16 << 10)) ?? [], as: UTF8.self).split(separator: "\n")
        return lines.suffix(lastLines).map { String($0.prefix(400)) }
    }
}
