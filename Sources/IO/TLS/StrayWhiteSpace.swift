public import Base

/// A warning if a secret has white space that was probably not meant. Trimming it would change secrets that are in use.
public func strayWhiteSpace(in secret: Bytes, from source: String) -> String? {
    let text = String(decoding: secret.array, as: UTF8.self).unicodeScalars
    func isBlank(_ scalar: Unicode.Scalar?) -> Bool {
        scalar.map { $0.properties.isWhitespace || $0.properties.generalCategory == .format } ?? false
    }
    let findings = [
        isBlank(text.first) ? "starts with white space" : nil, isBlank(text.last) ? "ends with white space" : nil,
        text.contains { $0 == "\n" || $0 == "\r" } ? "has a line break" : nil,
        invisibleCharacter(in: secret).map { "contains \($0)" },
    ].compactMap { $0 }
    return findings.isEmpty ? nil : "\(source) \(findings.joined(separator: " and ")), which counts as part of the secret"
}

/// Names the first character that looks like an ordinary space or like nothing. Joiners are part of some scripts and emoji.
public func invisibleCharacter(in secret: Bytes) -> String? {
    let found = String(decoding: secret.array, as: UTF8.self).unicodeScalars.first {
        if $0.properties.isWhitespace { return !$0.isASCII }
        return [.control, .format].contains($0.properties.generalCategory) && !$0.properties.isJoinControl
    }
    return found.map { "an invisible character (\($0.properties.name?.lowercased() ?? $0.escaped(asASCII: true)))" }
}
