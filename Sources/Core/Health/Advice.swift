public import Base

/// A remedy in words. It ends the message of a member that cannot serve, so that it also reaches probes and refused clients.
public struct Advice: Equatable, Sendable, CustomStringConvertible {
    private static let opening = "Remedy for cluster "

    /// The cluster whose data the member has, or which it is to join.
    public let cluster: ClusterID
    /// Whole sentences.
    public let text: String

    public init(for cluster: ClusterID, _ text: String) {
        self.cluster = cluster
        self.text = text
    }

    public var description: String { "\(Self.opening)\(cluster): \(text)" }

    /// The values of `--recovery-choice` that it offers.
    public var codes: [String] { Self.codes(in: text) }

    public static func codes(in text: String) -> [String] {
        let words: [Substring] = text.split { !$0.isLetter && !$0.isNumber && $0 != "-" }
        return words.filter { word in
            let parts = word.split(separator: "-")
            return parts.count == 2 && parts[1].count >= 10 && parts[1].allSatisfy(\.isHexDigit)
        }.map(String.init)
    }

    /// The message of a member that has this advice.
    public func appended(to cause: String) -> String { "\(cause). \(self)" }

    /// The reverse of `appended`.
    public static func split(_ message: String) -> (cause: String, advice: Advice?) {
        let bytes = Array(message.utf8)
        let opening = Array(Self.opening.utf8)
        guard let first = bytes.indices.first(where: { bytes[$0...].starts(with: opening) }) else { return (message, nil) }
        let parts = String(decoding: bytes[(first + opening.count)...], as: UTF8.self).split(separator: ":", maxSplits: 1)
        guard parts.count == 2, let id = UInt64(parts[0], radix: 16) else { return (message, nil) }
        return (String(decoding: bytes[..<first].dropLast(2), as: UTF8.self), Advice(for: ClusterID(id), String(parts[1].dropFirst())))
    }
}
