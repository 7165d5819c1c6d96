import Glibc

extension Folder {
    /// False if it exists, and if this user may not look.
    package static func isMissing(_ path: String) -> Bool { access(path, F_OK) != 0 && errno == ENOENT }

    /// Why `make` must not create this path: a missing folder has a name that a shell would have expanded, or that an editor or an
    /// environment file has spoiled. The folder that was meant may hold data. Existing folders may have any name.
    package static func objection(toMaking path: String) -> String? {
        var folder = path
        while folder != parent(of: folder), isMissing(folder) {
            let name = folder.unicodeScalars.split(separator: "/").last.map(Array.init) ?? []
            if let slip = slip(in: name, beginsPath: parent(of: folder) == ".") {
                return "\(path.debugDescription) does not exist, and has \(slip). Correct the path, or create it if it is meant so"
            }
            folder = parent(of: folder)
        }
        return nil
    }

    private static func slip(in name: [Unicode.Scalar], beginsPath: Bool) -> String? {
        if name == ["~"] || beginsPath && name.first == "~" { return "'~', which only a shell expands" }
        let hasVariable = zip(name, name.dropFirst()).contains {
            $0 == "$" && ($1.properties.isAlphabetic || "_{(".unicodeScalars.contains($1))
        }
        if hasVariable { return "'$', which only a shell expands" }
        for (place, scalar) in name.enumerated() {
            let isAtEdge = place == 0 || place == name.count - 1
            let properties = scalar.properties
            // Spaces and apostrophes are usual inside a name, and joiners are part of some scripts.
            if properties.isJoinControl || !isAtEdge && " '’".unicodeScalars.contains(scalar) { continue }
            if properties.isQuotationMark || scalar == "`" { return "a quotation mark (\(scalar))" }
            if properties.isWhitespace || [.control, .format].contains(properties.generalCategory) {
                let word = scalar == "\r" ? "carriage return" : properties.name?.lowercased() ?? scalar.escaped(asASCII: true)
                return "an invisible character (\(word))"
            }
        }
        return nil
    }
}
