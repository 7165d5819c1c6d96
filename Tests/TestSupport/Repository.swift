import Foundation

/// The checkout that these tests were built from.
public enum Repository {
    public static let root = URL(filePath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    /// The Python that scripts/test names, the one that scripts/setup made, or else the machine's.
    public static var python: String {
        let own = root.appending(path: ".venv/bin/python").path
        return ProcessInfo.processInfo.environment["SWIFTWATER_PYTHON"] ?? (access(own, X_OK) == 0 ? own : "python3")
    }
}
