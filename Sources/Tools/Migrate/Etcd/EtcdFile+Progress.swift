import Console
import EtcdFiles
import Platform

extension EtcdFile {
    /// Loads the store with a progress bar.
    static func load(_ file: borrowing BoltFile) throws(ToolError) -> EtcdFile {
        let bar = ProgressBar()
        defer { bar.clear() }
        do {
            return try EtcdFile(file, quota: MemoryBudget.detected().quota, nowMs: wallMilliseconds()) { bar.show($0) }
        } catch {
            throw ToolError(error)
        }
    }
}

extension ProgressBar {
    func show(_ progress: EtcdFile.Progress) {
        show(
            progress.bytes, of: progress.total,
            progress.revision.map { "revision \(grouped($0))" } ?? "checking \(Self.size(progress.bytes))")
    }
}

extension BoltFile {
    static func at(_ path: String) throws(ToolError) -> BoltFile {
        do { return try BoltFile(path) } catch { throw ToolError(error) }
    }
}

extension ToolError {
    init(_ error: EtcdFileError) { self.init(error.description, code: error.code == .damaged ? .damaged : .diskError) }
}
