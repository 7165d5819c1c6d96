import Base

/// Limits the keys under a prefix (docs/operate/quotas.md). As the data of an entry, one without limits removes the prefix's rule.
public struct PrefixQuota: Hashable, Sendable {
    public var prefix: Bytes
    /// Of keys and values.
    public var bytes: Int?
    public var keys: Int?
    /// Per second and member.
    public var requests: Int?
    /// The limits apply to each folder below the prefix.
    public var isForEach: Bool

    // Other values need another feature level.
    public static let mostRules = 1_000
    public static let mostPrefixBytes = 1_024
    public static let mostRequests = 1_000_000_000

    public init(_ prefix: Bytes, bytes: Int? = nil, keys: Int? = nil, isForEach: Bool = false) {
        (self.prefix, self.bytes, self.keys, self.isForEach) = (prefix, bytes, keys, isForEach)
    }

    var limitsSize: Bool { bytes != nil || keys != nil }
    /// Of its entry.
    public var version: UInt64 { requests == nil ? 1 : 2 }
    public var isRemoval: Bool { !limitsSize && requests == nil }

    /// Why it cannot be proposed.
    public var refusal: Failure? {
        if prefix.count > Self.mostPrefixBytes {
            return Failure(.invalidArgument, "the prefix is \(prefix.count) bytes long; the limit for a quota is \(Self.mostPrefixBytes)")
        }
        guard (1...Self.mostRequests).contains(requests ?? 1) else {
            return Failure(.invalidArgument, "a rate must be from 1 to \(Self.mostRequests) requests a second")
        }
        let isInRange = [bytes, keys].allSatisfy { (0...StoreSettings.mostQuota).contains($0 ?? 0) }
        return isInRange ? nil : Failure(.invalidArgument, "a quota must be from 0 to \(StoreSettings.mostQuota)")
    }

    /// The larger share of either limit that `size` takes.
    public func fullness(of size: KeySize) -> Double {
        func share(_ used: Int, of limit: Int?) -> Double { limit.map { $0 == 0 ? Double(used + 1) : Double(used) / Double($0) } ?? 0 }
        return max(share(size.bytes, of: bytes), share(size.keys, of: keys))
    }

    /// The prefix, then three varints: each limit plus one, or 0 for none, and `isForEach`. A rate follows, if there is one.
    public func encode(headroom: Int = Entry.headroom) -> Bytes {
        var writer = ByteWriter(capacity: prefix.count + 32, headroom: headroom)
        writer.writeCounted(prefix)
        for number in [(bytes ?? -1) + 1, (keys ?? -1) + 1, isForEach ? 1 : 0] { writer.writeVarint(UInt64(number)) }
        if let requests { writer.writeVarint(UInt64(requests)) }
        return writer.finish()
    }

    /// Safe for arbitrary input.
    public init(decoding data: Bytes) throws(Command.Failure) { try self.init(decoding: data, version: 2) }

    public init(decoding data: Bytes, version: UInt64) throws(Command.Failure) {
        var fields = FieldReader(data)
        func limit(_ number: UInt64) -> Int? { number == 0 ? nil : Int(clamping: number - 1) }
        let (prefix, bytes, keys, each) = (try fields.counted(), try fields.number(), try fields.number(), try fields.number())
        self.init(prefix.compacted(), bytes: limit(bytes), keys: limit(keys), isForEach: each == 1)
        if version >= 2, fields.remaining > 0 { requests = Int(clamping: try fields.number()) }
        guard fields.remaining == 0, each <= 1, refusal == nil else { throw .tooLong(at: fields.offset) }
    }
}

/// The limit that a write would exceed.
public struct QuotaExcess: Hashable, Sendable {
    /// The rule's prefix, or the folder below it.
    public var prefix: Bytes
    public var limit: UInt64
    public var isOfKeys: Bool

    public var failure: Failure {
        Failure(
            .resourceExhausted,
            "the write would exceed the quota of prefix \(prefix.brief), \(limit) \(isOfKeys ? "key" : "byte")\(limit == 1 ? "" : "s"): "
                + "delete keys under it, or raise it with swiftwater quota set", reason: .overPrefixQuota)
    }
}
