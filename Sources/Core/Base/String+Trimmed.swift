extension StringProtocol {
    /// Without white space at either end. FoundationEssentials has no `trimmingCharacters(in:)`.
    public var trimmed: String { String(drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed()) }
}
