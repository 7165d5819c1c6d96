import Base

/// The data of an entry of kind `settings`. The leader derives it from the members' flags, so that applying an entry still depends on
/// the log alone.
public struct StoreSettings: Sendable, Equatable {
    /// Bytes that keys, leases and history may take together; 0: no limit.
    public var quota: Int
    /// No append makes a value larger than this.
    public var largestValue: Int
    /// Added to generated lease ids, so that they differ between clusters.
    public var leaseBase: UInt64

    public static let mostQuota = 1 << 50

    public init(quota: Int = 0, largestValue: Int = Value.largestLimit, leaseBase: UInt64 = 0) {
        (self.quota, self.largestValue, self.leaseBase) = (quota, largestValue, leaseBase)
    }

    /// Three varints.
    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: 30, headroom: headroom)
        for number in [UInt64(quota), UInt64(largestValue), leaseBase] { writer.writeVarint(number) }
        return writer.finish()
    }

    /// Safe for arbitrary input.
    public init(decoding bytes: Bytes) throws(Command.Failure) {
        var fields = FieldReader(bytes)
        let (quota, largestValue, leaseBase) = (try fields.number(), try fields.number(), try fields.number())
        guard fields.remaining == 0, quota <= Self.mostQuota, largestValue <= Outcome.resultCeiling else {
            throw .tooLong(at: fields.offset)
        }
        self.init(quota: Int(quota), largestValue: Int(largestValue), leaseBase: leaseBase)
    }
}
