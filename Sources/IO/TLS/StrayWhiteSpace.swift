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
    ].compactMap { $0 }
    return findings.isEmpty ? nil : "\(source) \(findings.joined(separator: " and ")), which counts as part of the secret"
}
