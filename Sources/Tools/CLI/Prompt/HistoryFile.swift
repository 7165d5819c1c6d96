import Base
import Console
import Files
import Glibc

/// The lines typed at earlier prompts: one a line in a file that only its owner can read.
///
/// Each line is appended as it is typed, so that prompts that run side by side all keep theirs, and a killed one
/// loses nothing. Nothing here is worth an error: without its file a prompt works as well.
struct HistoryFile: Sendable {
    let path: String
    /// At most so many lines are read back; a file with twice as many is cut to that.
    static let limit = LineEditor.historyLength

    /// `SWIFTWATER_HISTORY` (empty: none), or `.swiftwater_history` in the home directory.
    static func standard() -> HistoryFile? {
        if let path = getenv("SWIFTWATER_HISTORY").map({ String(cString: $0) }) {
            return path.isEmpty ? nil : HistoryFile(path: path)
        }
        guard let home = getenv("HOME").map({ String(cString: $0) }), !home.isEmpty else { return nil }
        return HistoryFile(path: home + "/.swiftwater_history")
    }

    /// The lines, oldest first.
    func load() -> [String] {
        let lines = ((try? File.read(path)) ?? []).split(separator: 10).map { String(decoding: $0, as: UTF8.self) }
        let kept = Array(lines.suffix(Self.limit))
        if lines.count > 2 * Self.limit { try? writeSmallFile(path, kept.map { $0 + "\n" }.joined(), mode: 0o600) }
        return kept
    }

    /// Adds a line, unless it is blank, begins with a blank (as in many shells: not to be kept), or has a password.
    func append(_ line: String) {
        let words = line.split(whereSeparator: \.isWhitespace).map { Bytes($0.utf8) }
        guard Self.isWorthKeeping(line), PasswordArguments.find(in: words).isEmpty else { return }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        _ = write(Array((line + "\n").utf8), to: descriptor)
    }

    static func isWorthKeeping(_ line: String) -> Bool {
        guard let first = line.first else { return false }
        return !first.isWhitespace && !line.contains("\n")
    }
}
