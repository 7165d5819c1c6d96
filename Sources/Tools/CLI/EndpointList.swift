import Base
import Client
import Console

/// Members as a user names them: `HOST:PORT`, `http://HOST:PORT` or `https://HOST:PORT`, with commas between.
package struct EndpointList: Equatable, Sendable {
    package let endpoints: [Endpoint]
    /// A URL says `https`, so nothing may be sent in the clear.
    let needsTLS: Bool
    /// Every URL says `http`.
    let isPlain: Bool

    /// `option` names the source of `text` in an error.
    package init(_ text: String, of option: String) throws(UsageError) {
        let parts = text.split { $0 == "," || $0.isWhitespace }.map(String.init)
        let schemes = parts.compactMap { part in part.firstRange(of: "://").map { part[..<$0.lowerBound].lowercased() } }
        if let other = schemes.first(where: { $0 != "http" && $0 != "https" }) {
            throw UsageError("\(option): a URL must start with http:// or https://, not \(other)://")
        }
        needsTLS = schemes.contains("https")
        isPlain = !needsTLS && schemes.count == parts.count
        do { endpoints = try Endpoint.list(parts.map(\.bareAddress).joined(separator: ",")) } catch {
            throw UsageError("\(option): \(error)")
        }
    }
}
