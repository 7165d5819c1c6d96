import Base

/// An encoded command of the form `if modified(key) == revision then set(key, data)`, which otherwise does nothing or reads the key.
public struct CompareAndPut {
    public let version: UInt64
    public let command: Bytes
    public let key: Bytes
    public let revision: UInt64
    private let valueRange: Range<Int>

    /// Nil for any other command.
    public init?(_ command: Bytes, version: UInt64) {
        guard let set = command.withUnsafeBytes({ PlainSet($0, version: version) }), let conditionRange = set.condition else { return nil }
        guard let revision = Condition.requiredRevision(command[conditionRange]) else { return nil }
        self.version = version
        self.command = command
        self.revision = revision
        key = command[set.key]
        valueRange = set.data
    }

    public var value: Bytes { command[valueRange] }

    /// The same command with another value, and with `Entry.headroom`.
    func command(putting value: Bytes) -> Bytes {
        var writer = ByteWriter(capacity: command.count - valueRange.count + 10 + value.count, headroom: Entry.headroom)
        writer.write(command[0..<valueRange.lowerBound - varintLength(UInt64(valueRange.count))])
        writer.writeCounted(value)
        writer.write(command[valueRange.upperBound..<command.count])
        return writer.finish()
    }
}
