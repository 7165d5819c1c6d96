/// Renames the flags in a message, for an operator who set them under other names.
public struct FlagNames: Sendable {
    private let names: [String: String]

    /// Keys are native names. Neither keys nor values have leading dashes.
    public init(_ names: [String: String] = [:]) { self.names = names }

    public var isEmpty: Bool { names.isEmpty }

    public func applied(to message: String) -> String {
        guard !names.isEmpty else { return message }
        return message.split(separator: " ", omittingEmptySubsequences: false).map { word in
            let opening = word.prefix { $0 == "(" || $0 == "'" }
            let flag = word[opening.endIndex...].prefix { $0.isLetter || $0.isNumber || $0 == "-" }
            guard flag.hasPrefix("--"), let name = names[String(flag.dropFirst(2))] else { return String(word) }
            return "\(opening)--\(name)\(word[flag.endIndex...])"
        }.joined(separator: " ")
    }
}
