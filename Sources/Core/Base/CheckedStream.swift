/// Protects a byte stream against corruption where TLS does not. The stream is cut into records, each with a little-endian head:
///
/// | bytes | |
/// | --- | --- |
/// | 2 | the payload's length, at most 16 KiB |
/// | 2 | its complement, so that a damaged length cannot make the reader wait |
/// | 4 | CRC-32C of all payloads so far, so that no record can be lost, repeated or moved |
public struct CheckedStream: Sendable {
    private static let headBytes = 8
    private static let mostPayload = 16 << 10

    private var sent = CRC32C()
    private var received = CRC32C()
    /// The start of a record that has not arrived in full.
    private var partial: [UInt8] = []
    private var isVerified = true

    public init() {}
    @_spi(Sabotage) public init(sabotage: Sabotage?) { isVerified = sabotage != .checksumIgnored }

    public var heldBytes: Int { partial.capacity }

    public mutating func seal(_ plain: UnsafeRawBufferPointer) -> Bytes {
        var writer = ByteWriter(capacity: plain.count + (plain.count / Self.mostPayload + 1) * Self.headBytes)
        for start in stride(from: 0, to: plain.count, by: Self.mostPayload) {
            let payload = UnsafeRawBufferPointer(rebasing: plain[start..<min(start + Self.mostPayload, plain.count)])
            sent.add(payload)
            writer.write(UInt16(payload.count))
            writer.write(~UInt16(payload.count))
            writer.write(sent.value)
            writer.write(payload)
        }
        return writer.finish()
    }

    /// Returns the payloads of the records that `wire` completes. Nil: the stream is corrupt, and must be closed.
    public mutating func open(_ wire: UnsafeRawBufferPointer) -> Bytes? {
        var writer = ByteWriter(capacity: partial.count + wire.count)
        var rest = wire[...]
        while !partial.isEmpty {
            guard let size = partial.withUnsafeBytes(Self.recordBytes) else { return nil }
            if partial.count == size {
                guard exchange(&partial, with: []).withUnsafeBytes({ verify($0, into: &writer) }) else { return nil }
            } else {
                guard !rest.isEmpty else { return Bytes() }
                let more = rest.prefix(size - partial.count)
                partial.append(contentsOf: UnsafeRawBufferPointer(rebasing: more))
                rest = rest.dropFirst(more.count)
            }
        }
        while !rest.isEmpty {
            guard let size = Self.recordBytes(UnsafeRawBufferPointer(rebasing: rest)) else { return nil }
            let record = UnsafeRawBufferPointer(rebasing: rest.prefix(size))
            if record.count < size { partial = Array(record) } else if !verify(record, into: &writer) { return nil }
            rest = rest.dropFirst(record.count)
        }
        return writer.finish()
    }

    /// The size of the record that begins here, as far as it is known. Nil if its length is damaged.
    private static func recordBytes(_ start: UnsafeRawBufferPointer) -> Int? {
        guard start.count >= headBytes else { return headBytes }
        let (length, complement) = (start.loadUnaligned(as: UInt16.self), start.loadUnaligned(fromByteOffset: 2, as: UInt16.self))
        let count = Int(UInt16(littleEndian: length))
        return length == ~complement && count <= mostPayload ? headBytes + count : nil
    }

    private mutating func verify(_ record: UnsafeRawBufferPointer, into writer: inout ByteWriter) -> Bool {
        let payload = UnsafeRawBufferPointer(rebasing: record[Self.headBytes...])
        received.add(payload)
        writer.write(payload)
        return received.value == UInt32(littleEndian: record.loadUnaligned(fromByteOffset: 4, as: UInt32.self)) || !isVerified
    }
}
