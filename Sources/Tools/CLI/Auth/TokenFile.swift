import Base
import Client
import Console
import TLS

/// A token that `login` got, and where it may go: to the cluster that issued it, at these addresses, with or without TLS as it came.
struct SavedToken {
    let token: String
    let cluster: ClusterID
    let urls: [String]

    static func urls(of endpoints: [Endpoint], overTLS: Bool) -> [String] {
        Set(endpoints.map { "\(overTLS ? "https" : "http")://\($0)" }).sorted()
    }
}

/// Each line is `TOKEN CLUSTER URL…`. Other lines are ignored.
struct TokenFile {
    private let directory: String
    private var path: String { "\(directory)/tokens" }

    init(_ program: Program) {
        directory = (program.environment("XDG_CONFIG_HOME") ?? "\(program.environment("HOME") ?? "")/.config") + "/swiftwater"
    }

    /// A file that cannot be read holds no token: the member then says to sign in, and `login` says what is wrong with the file.
    func token(for urls: [String]) -> SavedToken? { (try? tokens())?.last { urls.allSatisfy($0.urls.contains) } }

    /// Replaces the other tokens for its addresses. Returns what to print if that fails.
    func keep(_ new: SavedToken) -> Printed? { rewrite { $0.filter { !$0.urls.contains(where: new.urls.contains) } + [new] } }

    /// Returns what to print if that fails.
    func forget(_ token: String) -> Printed? { rewrite { $0.filter { $0.token != token } } }

    private func rewrite(_ change: ([SavedToken]) -> [SavedToken]) -> Printed? {
        do {
            let lines = change(try tokens()).map { "\($0.token) \($0.cluster) \($0.urls.joined(separator: " "))\n" }
            try makeDirectory(directory)
            try writeSmallFile(path, lines.joined(), mode: 0o600)
            return nil
        } catch {
            return error.printed
        }
    }

    private func tokens() throws(ToolError) -> [SavedToken] {
        String(decoding: try readSmallFile(path) ?? [], as: UTF8.self).split(separator: "\n").compactMap { line in
            let words = line.split(separator: " ").map(String.init)
            guard words.count > 2, let cluster = UInt64(words[1], radix: 16) else { return nil }
            return SavedToken(token: words[0], cluster: ClusterID(cluster), urls: Array(words[2...]))
        }
    }
}
