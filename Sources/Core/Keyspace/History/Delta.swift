import Base

/// Describes a value by the bytes that it shares with a similar one, its base:
///
///     delta = length step… crc32c
///     step  = count byte… count offset
///
/// A step inserts bytes, and then copies from the base. The checksum is the value's, and all other numbers are varints.
enum Delta {
    /// Matches are found by words of this size.
    private static let word = 8

    /// The delta, behind a copy of `prefix`. Nil unless it is shorter than half of `value`.
    static func encode(_ value: UnsafeRawBufferPointer, against base: UnsafeRawBufferPointer, after prefix: UnsafeRawBufferPointer)
        -> Bytes?
    {
        guard mayBeRelated(value, base) else { return nil }
        let limit = prefix.count + value.count / 2
        var writer = ByteWriter(capacity: prefix.count + 256)
        writer.write(prefix)
        writer.writeVarint(UInt64(value.count))
        var finder = MatchFinder(value, base)
        var described = 0
        while described < value.count {
            let match = finder.match(from: described)
            guard writer.count + match.start - described < limit else { return nil }
            writer.writeVarint(UInt64(match.start - described))
            writer.write(UnsafeRawBufferPointer(rebasing: value[described..<match.start]))
            writer.writeVarint(UInt64(match.count))
            writer.writeVarint(UInt64(match.source))
            described = match.start + match.count
        }
        writer.write(checksum(of: value))
        // The writer's buffer has room to spare.
        return writer.count < limit ? writer.withUnsafeBytes { Bytes(copying: $0) } : nil
    }

    /// The value, behind a copy of `prefix`. Nil if the delta is malformed, or was made for another base.
    static func decode(_ delta: Bytes, against base: Bytes, after prefix: Bytes = Bytes()) -> Bytes? {
        var reader = ByteReader(delta)
        guard let length = try? reader.readVarint(), length <= Value.sizeCeiling else { return nil }
        var writer = ByteWriter(capacity: prefix.count + Int(length))
        writer.write(prefix)
        let isWellFormed = delta.withUnsafeBytes { delta in
            base.withUnsafeBytes { base in writeSteps(&reader, of: delta, against: base, length: length, into: &writer) }
        }
        guard isWellFormed else { return nil }
        let actual = writer.withUnsafeBytes { checksum(of: UnsafeRawBufferPointer(rebasing: $0[prefix.count...])) }
        guard (try? reader.read(UInt32.self)) == actual, reader.isAtEnd else { return nil }
        return writer.finish()
    }

    /// Takes no slice of `Bytes`: counting a reference for each step would take longer than its copies.
    private static func writeSteps(
        _ reader: inout ByteReader, of delta: UnsafeRawBufferPointer, against base: UnsafeRawBufferPointer, length: UInt64,
        into writer: inout ByteWriter
    ) -> Bool {
        var missing = length
        while missing > 0 {
            guard let inserted = try? reader.readVarint(), inserted <= missing else { return false }
            let start = reader.offset
            guard (try? reader.skip(count: Int(inserted))) != nil else { return false }
            writer.write(UnsafeRawBufferPointer(rebasing: delta[start..<reader.offset]))
            missing -= inserted
            guard let count = try? reader.readVarint(), let offset = try? reader.readVarint() else { return false }
            guard count <= missing, offset <= base.count, count <= base.count - Int(offset) else { return false }
            writer.write(UnsafeRawBufferPointer(rebasing: base[Int(offset)..<Int(offset + count)]))
            missing -= count
        }
        return true
    }

    /// Whether the two share a word at the same distance from their starts, or from their ends. This spares random and encrypted values
    /// the search. It skips the first bytes, which are a header in many encrypted values.
    static func mayBeRelated(_ value: UnsafeRawBufferPointer, _ base: UnsafeRawBufferPointer) -> Bool {
        let shorter = min(value.count, base.count)
        guard shorter >= 16 * word else { return false }
        return stride(from: 6 * word, through: shorter - word, by: shorter / 16).contains { distance in
            value.word(at: distance) == base.word(at: distance)
                || value.word(at: value.count - distance) == base.word(at: base.count - distance)
        }
    }

    private static func checksum(of value: UnsafeRawBufferPointer) -> UInt32 {
        var checksum = CRC32C()
        checksum.add(value)
        return checksum.value
    }

    /// Finds the parts of a value that its base has too. A part without a match costs about the square root of the size.
    private struct MatchFinder {
        private let value: UnsafeRawBufferPointer
        private let base: UnsafeRawBufferPointer
        /// The index has one word of the base in every `stride` bytes.
        private let stride: Int
        /// Offsets in the base, by the hash of the word there.
        private var index: [UInt32]
        private let hashShift: UInt64
        /// How far the last match's source was ahead of it. An edit in place keeps this distance.
        private var distance = 0

        init(_ value: UnsafeRawBufferPointer, _ base: UnsafeRawBufferPointer) {
            let magnitude = Int.bitWidth - base.count.leadingZeroBitCount
            let strideBits = max(4, magnitude / 2 - 2)
            let indexBits = magnitude - strideBits + 1
            self.value = value
            self.base = base
            stride = 1 << strideBits
            hashShift = UInt64(64 - indexBits)
            index = Array(repeating: 0, count: 1 << indexBits)
            index.withUnsafeMutableBufferPointer { [stride, hashShift] index in
                for offset in Swift.stride(from: 0, through: base.count - word, by: stride) {
                    index[Self.hash(base.word(at: offset), hashShift)] = UInt32(truncatingIfNeeded: offset)
                }
            }
        }

        /// The next match at or after `first`, or an empty one at the end of the value.
        mutating func match(from first: Int) -> (start: Int, count: Int, source: Int) {
            var start = first
            var gap = 0
            while start + word <= value.count {
                // Any match that covers this window has an indexed word in it. A later match grows back over the gaps.
                let end = min(start + stride, value.count - word + 1)
                for place in start..<end {
                    if let source = source(ofWordAt: place) { return grown(place, source, notBefore: first) }
                }
                start = end + gap / 4
                gap = 2 * gap + stride / 4
            }
            return (value.count, 0, 0)
        }

        @inline(__always)
        private func source(ofWordAt place: Int) -> Int? {
            let wanted = value.word(at: place)
            let aligned = place &+ distance
            if aligned &+ word <= base.count, base.word(at: aligned) == wanted { return aligned }
            let indexed = Int(index[Self.hash(wanted, hashShift)])
            return base.word(at: indexed) == wanted ? indexed : nil
        }

        private mutating func grown(_ place: Int, _ source: Int, notBefore first: Int) -> (start: Int, count: Int, source: Int) {
            distance = source - place
            var start = place
            while start > max(first, -distance), value[start - 1] == base[start - 1 + distance] { start -= 1 }
            let last = min(value.count, base.count - distance)
            var end = place + word
            while end &+ word <= last, value.word(at: end) == base.word(at: end &+ distance) { end &+= word }
            while end < last, value[end] == base[end + distance] { end += 1 }
            return (start, end - start, start + distance)
        }

        @inline(__always)
        private static func hash(_ word: UInt64, _ shift: UInt64) -> Int {
            Int(truncatingIfNeeded: (word &* 0x9e37_79b9_7f4a_7c15) &>> shift)
        }
    }
}

extension UnsafeRawBufferPointer {
    @inline(__always)
    fileprivate func word(at offset: Int) -> UInt64 { loadUnaligned(fromByteOffset: offset, as: UInt64.self) }
}
