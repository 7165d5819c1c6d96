import Base

/// Where key and data stand in an encoded command that is one `set` of data, which is what most entries are; alone, or as a
/// transaction that compares the same key before (compare and set) and otherwise does nothing, or reads that key. They are read where
/// they stand: no reference is counted and nothing made.
///
/// It is a short cut and decides nothing: what it does not recognise goes the long way through `Command`, which
/// says the same of what it does recognise.
struct PlainSet {
    let key: Range<Int>
    let data: Range<Int>
    /// Where the `Condition` stands on which it depends; nil: there is none.
    let condition: Range<Int>?

    /// nil for any other command, for what is malformed, and for what is over `Value.sizeCeiling`.
    @inline(__always)
    init?(_ bytes: UnsafeRawBufferPointer, version: UInt64) {
        var at = 0
        guard version == Command.version || Command.isFolded(version: version) && Self.passNumber(bytes, &at) else { return nil }
        // With less, the comparison could use up the allowance.
        if Command.hasAllowance(version: version), Self.number(bytes, &at) ?? 0 < 20 + bytes.count / Keyspace.bytesPerWork { return nil }
        var compared: (condition: Range<Int>, key: Range<Int>)?
        if version >= Command.conditionalVersion {
            compared = Self.compared(bytes, &at, version)
            guard compared != nil else { return nil }
        } else {
            guard Self.pass(Command.singleForm, bytes, &at) else { return nil }
        }
        guard Self.pass(Operation.setCode, bytes, &at), let key = Self.counted(bytes, &at),
            Self.pass(Value.Kind.data.rawValue, bytes, &at), let data = Self.counted(bytes, &at)
        else { return nil }
        if let compared {
            guard Self.areEqual(bytes, compared.key, key), Self.passOtherwise(bytes, &at, key) else { return nil }
        }
        guard at == bytes.count, key.count + data.count <= Value.sizeCeiling else { return nil }
        self.key = key
        self.data = data
        condition = compared?.condition
    }

    /// The beginning of a transaction with one comparison, of one key, and one operation.
    private static func compared(
        _ bytes: UnsafeRawBufferPointer, _ at: inout Int, _ version: UInt64
    ) -> (condition: Range<Int>, key: Range<Int>)? {
        if version >= Command.rangingVersion { _ = pass(Command.rangingForm, bytes, &at) }
        guard pass(Command.conditionalForm, bytes, &at), pass(1, bytes, &at) else { return nil }
        let start = at
        guard pass(KeyRange.oneCode, bytes, &at), let key = counted(bytes, &at), Condition.pass(bytes, &at) else { return nil }
        let end = at
        return pass(1, bytes, &at) ? (start..<end, key) : nil
    }

    /// Nothing, or a read of the same key as it is.
    private static func passOtherwise(_ bytes: UnsafeRawBufferPointer, _ at: inout Int, _ key: Range<Int>) -> Bool {
        if pass(0, bytes, &at) { return true }
        guard pass(1, bytes, &at) else { return false }
        if pass(Operation.getCode, bytes, &at) { return counted(bytes, &at).map { areEqual(bytes, $0, key) } ?? false }
        guard pass(Operation.rangeCode, bytes, &at), pass(KeyRange.oneCode, bytes, &at), let read = counted(bytes, &at) else {
            return false
        }
        // The rest of a `RangeQuery` that wants nothing else: eight zeros.
        return areEqual(bytes, read, key) && (0..<8).allSatisfy { _ in pass(0, bytes, &at) }
    }

    private static func areEqual(_ bytes: UnsafeRawBufferPointer, _ a: Range<Int>, _ b: Range<Int>) -> Bool {
        Bytes.order(UnsafeRawBufferPointer(rebasing: bytes[a]), UnsafeRawBufferPointer(rebasing: bytes[b])) == 0
    }

    /// Passes over one byte, if it is this one.
    @inline(__always)
    static func pass(_ byte: UInt8, _ bytes: UnsafeRawBufferPointer, _ at: inout Int) -> Bool {
        guard at < bytes.count, bytes[at] == byte else { return false }
        at += 1
        return true
    }

    /// Passes over a varint. A tenth byte has one bit left: more is no varint, and what cannot be decoded must not be taken for a command.
    @inline(__always)
    static func passNumber(_ bytes: UnsafeRawBufferPointer, _ at: inout Int) -> Bool {
        let last = at + 9
        while at < bytes.count, at < last, bytes[at] >= 0x80 { at += 1 }
        guard at < bytes.count, at < last || bytes[at] <= 1 else { return false }
        at += 1
        return true
    }

    /// A varint of at most three bytes.
    @inline(__always)
    private static func number(_ bytes: UnsafeRawBufferPointer, _ at: inout Int) -> Int? {
        var number = 0
        var shift = 0
        while at < bytes.count, shift < 21 {
            let byte = bytes[at]
            at += 1
            number |= Int(byte & 0x7f) << shift
            if byte < 0x80 { return number }
            shift += 7
        }
        return nil
    }

    /// A length, then so many bytes.
    @inline(__always)
    static func counted(_ bytes: UnsafeRawBufferPointer, _ at: inout Int) -> Range<Int>? {
        guard let length = number(bytes, &at), length <= bytes.count - at else { return nil }
        defer { at += length }
        return at..<at + length
    }
}
