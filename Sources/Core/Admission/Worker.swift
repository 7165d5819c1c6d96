/// A kind of work that runs on other threads, a few jobs at a time.
public enum Worker: Sendable, CaseIterable {
    /// Reads a frozen version of the store.
    case scan
    /// Decodes a large request, or encodes a large response.
    case codec
    /// Hashes or checks a password.
    case password
}
