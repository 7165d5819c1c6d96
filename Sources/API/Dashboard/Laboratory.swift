import Base
import FoundationEssentials
import Keyspace
import Logging
import Server

/// Whether the page may disturb the cluster on purpose: cut links, stop processes. Only members that `swiftwater up
/// --enable-faults` started let it, and only for who has the token that `up` printed with the page's address: a store without
/// passwords obeys whoever reaches it, but stopping a process is its owner's.
struct Laboratory: Sendable {
    /// Where that `up` takes orders.
    private let directory: String?
    private let token: String

    /// The token's file in the directory.
    private static let fileName = "token"

    /// - Parameter directory: of the `up` that started this member, which has left its token there; nil when none did. Without the
    ///   token the laboratory stays closed, and the member serves all the same.
    init(_ directory: String?, log: Logger) {
        var token = ""
        if let directory {
            let path = "\(directory)/\(Self.fileName)"
            do {
                token = String(decoding: try Data(contentsOf: URL(filePath: path)), as: UTF8.self).filter { !$0.isWhitespace }
            } catch {
                log.warning(
                    "the dashboard's lab is disabled: cannot read its token",
                    metadata: ["file": "\(path)", "reason": "\(error)"])
            }
        }
        self.token = token
        self.directory = token.isEmpty ? nil : directory
    }

    /// The directory, for a request that may give orders there. `address` is the HTTP address that this member announces.
    func enter(_ asked: Asked, at address: String?) throws -> String {
        guard let directory else {
            throw Reply.unimplemented(
                "lab requests over HTTP require a member started by `swiftwater up --enable-faults`")
        }
        let accepted = [token, address.map(ticket)].compactMap(\.self)
        guard let given = asked.token, accepted.contains(where: { Self.isEqual(given, $0) }) else { throw Self.locked }
        return directory
    }

    /// The page sends this instead of the token. It is valid for one run of one member, so a stranger who listens at the port of a
    /// stopped member gains nothing.
    private func ticket(for address: String) -> String {
        var digest = SHA256()
        digest.add(Bytes(utf8: "\(address)\n\(MemberReport.runID)\n\(token)"))
        return base64(digest.finish())
    }

    /// Takes as long wherever they differ.
    private static func isEqual(_ one: String, _ other: String) -> Bool {
        guard one.utf8.count == other.utf8.count else { return false }
        return zip(one.utf8, other.utf8).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }

    /// The token is missing, or another one.
    private static let locked = Failure(.unauthenticated, "this needs the token that `swiftwater up` printed with the dashboard's address")
}
