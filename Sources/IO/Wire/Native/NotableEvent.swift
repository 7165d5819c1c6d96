/// See `NotableEvent` in cluster.proto.
public struct NotableEvent: Equatable, Sendable {
    public var timeMs: UInt64
    public var kind: String
    /// Reads as a sentence after the member's name.
    public var text: String
    public var isWarning: Bool

    public init(timeMs: UInt64, kind: String, text: String, isWarning: Bool) {
        self.timeMs = timeMs
        self.kind = kind
        self.text = text
        self.isWarning = isWarning
    }
}
