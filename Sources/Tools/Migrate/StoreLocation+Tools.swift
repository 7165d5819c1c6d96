import Console
import MemberFiles

extension StoreLocation {
    static func of(_ path: String) throws(ToolError) -> StoreLocation {
        do { return try StoreLocation(path) } catch { throw ToolError(error) }
    }

    /// For commands that read only Swiftwater's files.
    static func memberFolder(of path: String) throws(ToolError) -> String {
        if case .member(let folder) = try of(path) { folder } else { path }
    }

    /// For commands that read only etcd's.
    static func etcdFile(of path: String) throws(ToolError) -> String {
        guard case .file(let file) = try of(path) else {
            throw ToolError(
                "\(path) holds no current data of etcd's",
                hint: "for Swiftwater's data, use 'swiftwater restore'; for etcd's from before a switch, name member/etcd-before-switch",
                code: .usage)
        }
        return file
    }
}

extension ToolError {
    init(_ failure: StartFailure) {
        self.init(failure.description, code: ToolExit(rawValue: failure.exitCode))
    }
}
