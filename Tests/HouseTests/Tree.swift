import Foundation
import TestSupport

/// Something in the tree that a law forbids.
struct Finding: Equatable, CustomStringConvertible {
    var file: String
    /// From 1; 0 when the finding is about the whole file.
    var line: Int
    var message: String

    var description: String { line > 0 ? "\(file):\(line): \(message)" : "\(file): \(message)" }
}

/// One Swift file: its text, and the same text with the insides of comments and strings blanked out,
/// newlines kept, so that both have the same lines.
struct SourceFile {
    /// From the package's root: `Sources/Core/Base/Bytes.swift`.
    var path: String
    var text: String
    var code: String

    init(path: String, text: String) {
        self.path = path
        self.text = text
        self.code = blankingCommentsAndStrings(text)
    }

    /// The target that a file belongs to.
    var room: String {
        let folders = path.split(separator: "/").dropFirst().dropLast().map(String.init)
        guard let layer = folders.first else { return "" }
        let inner = folders.dropFirst().first ?? ""
        return switch (layer, inner) {
        case ("Tools", ""): layer
        case ("C", _), ("Core", _), ("IO", _), ("Tools", _): inner
        case ("API", "Native"), ("API", "Etcd"): inner + "API"
        case ("API", _): "Gateway"
        default: layer
        }
    }

    var isTest: Bool { path.hasPrefix("Tests/") }

    var codeLines: [Substring] { code.split(separator: "\n", omittingEmptySubsequences: false) }
    var textLines: [Substring] { text.split(separator: "\n", omittingEmptySubsequences: false) }
}

/// The package as it lies on disk.
enum Tree {
    static let root = Repository.root

    /// Every Swift file under Sources and Tests, in a fixed order.
    static func swiftFiles() throws -> [SourceFile] {
        let paths = try files(under: "Sources") + files(under: "Tests")
        return try paths.filter { $0.hasSuffix(".swift") }.map {
            SourceFile(path: $0, text: try String(contentsOf: root.appendingPathComponent($0), encoding: .utf8))
        }
    }

    static func pageScripts() throws -> [SourceFile] {
        try files(under: "Sources/API/Dashboard/page").filter { $0.hasSuffix(".js") }.map {
            SourceFile(path: $0, text: try String(contentsOf: root.appendingPathComponent($0), encoding: .utf8))
        }
    }

    /// Paths from the root of all regular files below a directory.
    static func files(under directory: String) throws -> [String] {
        let base = root.appendingPathComponent(directory)
        return try FileManager.default.subpathsOfDirectory(atPath: base.path)
            .map { "\(directory)/\($0)" }
            .filter { path in
                var isDirectory: ObjCBool = false
                let isThere = FileManager.default.fileExists(atPath: root.appendingPathComponent(path).path, isDirectory: &isDirectory)
                return isThere && !isDirectory.boolValue
            }
            .sorted()
    }
}
