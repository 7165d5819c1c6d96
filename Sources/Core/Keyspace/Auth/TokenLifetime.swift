import Base

/// When a token expires. The member that issues a token writes this into the log, so all members agree whatever their own flags say.
public struct TokenLifetime: Equatable, Sendable {
    public var ms: UInt64
    /// The time counts from the sign-in, as for a JWT. Otherwise it counts from the last use.
    public var isFixed: Bool

    /// Up to a century.
    public static let range: ClosedRange<UInt64> = 1...36_600 * 86_400_000

    public init(ms: UInt64, isFixed: Bool = false) { (self.ms, self.isFixed) = (ms, isFixed) }

    /// How long a member may wait before it reports a use, so that one entry renews many tokens.
    var renewalDelayMs: UInt64 { min(ms / 10, TokenTable.longestRenewalDelayMs) }

    /// Includes time for the report of a last-moment use to commit.
    var totalMs: UInt64 { isFixed ? ms : ms + renewalDelayMs + 1_000 }

    func encode(into writer: inout ByteWriter) { writer.writeVarint(ms << 1 | (isFixed ? 1 : 0)) }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        let number = try fields.number()
        self.init(ms: number >> 1, isFixed: number & 1 == 1)
        guard Self.range ~= ms else { throw .tooLong(at: fields.offset) }
    }
}
