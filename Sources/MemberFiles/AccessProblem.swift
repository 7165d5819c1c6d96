import Disk
import Glibc

/// Names the first folder or file of a member's that this process may not use, and its owner.
package func accessProblem(inDataDirectory path: String) -> String? {
    let parents = path.indices.filter { path[$0] == "/" }.map { String(path[...$0]) }
    let folders = ["", "/member", "/member/snap", "/member/wal", "/member/swiftwater"].map { path + $0 }
    var needs = parents.map { ($0, X_OK) } + folders.map { ($0, R_OK | W_OK | X_OK) }
    if !DiskPath(path).exists { needs.append((parents.last { DiskPath($0).exists } ?? ".", W_OK)) }
    needs += folders.flatMap { folder in ((try? DiskPath(folder).fileNames()) ?? []).map { ("\(folder)/\($0)", R_OK | W_OK) } }
    var status = stat()
    guard let (denied, _) = needs.first(where: { access($0, $1) != 0 && errno == EACCES && stat($0, &status) == 0 }) else { return nil }
    func name(_ user: uid_t) -> String { getpwuid(user).map { "\(String(cString: $0.pointee.pw_name)) (uid \(user))" } ?? "uid \(user)" }
    return "\(denied) belongs to \(name(status.st_uid)) with mode \(String(status.st_mode & 0o777, radix: 8)), and this process runs as "
        + "\(name(geteuid())): change its owner or mode, or run as its owner"
}
