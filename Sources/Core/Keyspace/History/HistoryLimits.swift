import Base

/// How much of the past stays readable. The log says it, so that all members keep the same.
public struct HistoryLimits: Sendable, Equatable {
    /// What is older goes, in milliseconds of the log's time; 0: age does not matter.
    public var ageMs: UInt64
    /// And what is beyond so many bytes of earlier values; 0: nothing is kept.
    public var bytes: UInt64

    /// The defaults are those below `FeatureLevel.quotas`.
    public init(ageMs: UInt64 = 10 * 60_000, bytes: UInt64 = 256 << 20) {
        self.ageMs = ageMs
        self.bytes = bytes
    }

    /// Limits that are still at their defaults become etcd's: no age, and the 2 GiB of its default quota.
    mutating func adoptDefaultsOfQuotas() {
        if ageMs == HistoryLimits().ageMs { ageMs = 0 }
        if bytes == HistoryLimits().bytes { bytes = 2 << 30 }
    }

    /// The past goes in such pieces.
    var chunkBytes: Int { Int(min(128 << 10, max(4 << 10, bytes / 256))) }
}

/// What is asked of the limits, as an entry of kind `historyLimits` says it. What is nil stays as it is.
public struct HistoryChange: Sendable, Equatable {
    public var ageMs: UInt64?
    public var bytes: UInt64?

    public init(ageMs: UInt64? = nil, bytes: UInt64? = nil) {
        self.ageMs = ageMs
        self.bytes = bytes
    }

    /// A second to a year; or 0.
    public static let ages: ClosedRange<UInt64> = 1_000...366 * 86_400_000
    /// A mebibyte to a tebibyte; or 0.
    public static let sizes: ClosedRange<UInt64> = 1 << 20...1 << 40

    /// Why nobody may ask for that; nil when somebody may.
    public var refusal: Failure? {
        if let ageMs, ageMs != 0, !Self.ages.contains(ageMs) {
            return Failure(.invalidArgument, "history retention must be 1 second to 366 days, not \(ageMs) ms")
        }
        if let bytes, bytes != 0, !Self.sizes.contains(bytes) {
            return Failure(.invalidArgument, "history size must be 1 MiB to 1 TiB, or 0 to keep no history, not \(bytes) bytes")
        }
        return nil
    }

    func changed(_ limits: HistoryLimits) -> HistoryLimits {
        HistoryLimits(ageMs: ageMs ?? limits.ageMs, bytes: bytes ?? limits.bytes)
    }

    /// Two varints, each one more than its number; 0 where there is none.
    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: 20, headroom: headroom)
        for number in [ageMs, bytes] { writer.writeVarint(number.map { $0 &+ 1 } ?? 0) }
        return writer.finish()
    }

    /// Any bytes at all are safe to pass. Numbers out of range are refused.
    public init(decoding bytes: Bytes) throws(Command.Failure) {
        var fields = FieldReader(bytes)
        let (age, size) = (try fields.number(), try fields.number())
        self.init(ageMs: age == 0 ? nil : age - 1, bytes: size == 0 ? nil : size - 1)
        guard fields.remaining == 0, refusal == nil else { throw .tooLong(at: fields.offset) }
    }
}

/// The revision that an entry of kind `compaction` names: a varint. Nothing: the one that the entry finds, so that all of the past goes.
public enum Compaction {
    /// An entry of this version fails when its revision is compacted already, as etcd's clients expect.
    public static let onceVersion: UInt64 = 2

    public static func encode(_ revision: UInt64?, headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: 10, headroom: headroom)
        if let revision { writer.writeVarint(revision) }
        return writer.finish()
    }

    /// Any bytes at all are safe to pass.
    public static func decode(_ bytes: Bytes) throws(Command.Failure) -> UInt64? {
        if bytes.isEmpty { return nil }
        var fields = FieldReader(bytes)
        let revision = try fields.number()
        guard fields.remaining == 0 else { throw .tooLong(at: fields.offset) }
        return revision
    }
}
