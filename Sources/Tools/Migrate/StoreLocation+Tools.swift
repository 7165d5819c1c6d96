import Console
import MemberFiles

extension StoreLocation {
    static func of(_ path: String) throws(Failure) -> StoreLocation {
        do { return try StoreLocation(path) } catch { throw Failure(error) }
    }

    /// For commands that read only Swiftwater's files.
    static func memberFolder(of path: String) throws(Failure) -> String {
        if case .member(let folder) = try of(path) { folder } else { path }
    }

    /// For commands that read only etcd's.
    static func etcdFile(of path: String) throws(Failure) -> String {
        guard case .file(let file) = try of(path) else {
            throw Failure(
                "\(path) holds no current data of etcd's",
                hint: "for Swiftwater's data, use 'swiftwater restore'; for etcd's from before a switch, name member/etcd-before-switch",
                code: .usage)
        }
        return file
    }
}

extension Failure {
    init(_ failure: StartFailure) {
        self.init(failure.description, code: ExitCode(rawValue: failure.exitCode))
    }
}
