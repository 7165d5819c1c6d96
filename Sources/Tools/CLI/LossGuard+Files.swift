import Console
import Files
import Glibc

extension LossGuard {
    /// Stops a command from replacing a file that is neither empty nor of the kind that it writes. `kind` is a phrase such as "a trace",
    /// and `isOfKind` is given the start of the file.
    package func checkReplacement(of path: String, by kind: String, isOfKind: (_ start: String) -> Bool) throws(ToolError) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_size > 0 else { return }
        let start = (try? File.read(path, upTo: 512)) ?? []
        guard !isOfKind(String(decoding: start, as: UTF8.self)) else { return }
        try check("\(path) would be replaced, and is not \(kind)", remedy: "choose another file")
    }
}
