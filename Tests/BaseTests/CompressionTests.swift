import Testing

@testable import Base

@Suite("Compression")
struct CompressionTests {
    /// "hello " a thousand times, as Python packs it.
    private static let gzip: [UInt8] = [
        31, 139, 8, 0, 0, 0, 0, 0, 2, 3, 237, 196, 49, 13, 0, 0, 8, 3, 48, 43, 152, 35, 225, 88, 130, 255, 15, 17, 188, 237, 209, 233, 100,
        107, 108, 219, 182, 109, 219, 182, 109, 219, 246, 227, 3, 193, 55, 12, 64, 112, 23, 0, 0,
    ]
    private static let zlib: [UInt8] = [
        120, 156, 237, 196, 49, 13, 0, 0, 8, 3, 48, 43, 152, 35, 225, 88, 130, 255, 15, 17, 188, 237, 209, 233, 100, 107, 108, 219, 182,
        109, 219, 182, 109, 219, 246, 227, 3, 178, 2, 155, 153,
    ]

    private func unpack(_ compression: Compression, _ packed: [UInt8], limit: Int = 6000) throws(Compression.Failure) -> Bytes {
        try Bytes(packed).withUnsafeBytes { bytes throws(Compression.Failure) in
            try compression.unpack(bytes, limit: limit)
        }
    }

    @Test("What other programs pack is unpacked, in whichever steps its size makes necessary")
    func unpacking() throws {
        let plain = Bytes(utf8: String(repeating: "hello ", count: 1000))
        #expect(try unpack(.gzip, Self.gzip) == plain)
        #expect(try unpack(.zlib, Self.zlib) == plain)
        #expect(try unpack(.zlib, Self.zlib, limit: 1 << 20) == plain)
    }

    @Test("Input of several pieces is unpacked wherever they are cut, unless its time is over", arguments: 0..<12)
    func pieces(shift: Int) throws {
        // Empty stored blocks of five bytes stand before the real one (RFC 1951, 3.2.4).
        let empties = repeatElement([0, 0, 0, 255, 255] as [UInt8], count: 2 * Compression.pieceBytes / 5 - shift).joined()
        let packed = Bytes(Array(Self.zlib[..<2]) + empties + Self.zlib[2...])
        #expect(try unpack(.zlib, packed.array) == Bytes(utf8: String(repeating: "hello ", count: 1000)))
        #expect(throws: Compression.Failure.overdue) {
            try packed.withUnsafeBytes { try Compression.zlib.unpack($0, limit: 6000) { true } }
        }
    }

    @Test("The known answer passes, and any wrong byte of a checksum or of the data fails it", arguments: [Compression.gzip, .zlib])
    func knownAnswer(broken: Compression) {
        #expect(Compression.isSound)
        #expect(Compression.packsKnownText { $0.pack($1) })
        for distance in [1, 2, 3, 4, 8, 100] {
            let passes = Compression.packsKnownText { compression, plain in
                guard var packed = compression.pack(plain)?.array else { return nil }
                if compression == broken { packed[packed.count - distance] ^= 1 }
                return Bytes(packed)
            }
            #expect(!passes)
        }
    }

    @Test("A gzip header may be longer than a piece")
    func longHeader() throws {
        // A name and a comment (RFC 1952, 2.3.1).
        let header = Self.gzip[..<3] + [8 | 16] + Self.gzip[4..<10] + repeatElement(65, count: 5000) + [0, 66, 0]
        #expect(try unpack(.gzip, Array(header + Self.gzip[10...])).count == 6000)
    }

    @Test("Bytes after the end are refused, a second gzip member too")
    func trailing() {
        for (compression, packed) in [(Compression.gzip, Self.gzip), (.zlib, Self.zlib)] {
            for count in 1...packed.count {
                #expect(throws: Compression.Failure.malformed) { try unpack(compression, packed + packed[..<count]) }
            }
        }
    }

    @Test("More than the limit is refused before it is unpacked")
    func limit() {
        #expect(throws: Compression.Failure.tooLong) { try unpack(.gzip, Self.gzip, limit: 5999) }
        #expect(throws: Compression.Failure.tooLong) { try unpack(.zlib, Self.zlib, limit: 0) }
    }

    @Test("Whatever is cut or changed is noticed")
    func damage() {
        for (compression, packed) in [(Compression.gzip, Self.gzip), (.zlib, Self.zlib)] {
            for count in packed.indices {
                #expect(throws: Compression.Failure.self) { try unpack(compression, Array(packed[..<count])) }
            }
            var changed = packed
            // Of the checksum in both formats.
            changed[packed.count - (compression == .gzip ? 6 : 2)] ^= 1
            #expect(throws: Compression.Failure.self) { try unpack(compression, changed) }
        }
    }
}
