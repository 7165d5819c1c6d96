import Base
import Testing

@Suite("Small operations on text")
struct TextTests {
    @Test("Percent coding returns any bytes, and shares the storage of text that needs none")
    func percentCoding() {
        var random = SplitMix64(seed: 3)
        for _ in 0..<200 {
            let bytes = randomBytes(&random, below: 40)
            let encoded = bytes.percentEncoded { $0 < 0x80 }
            #expect(encoded.array.allSatisfy { $0 < 0x80 })
            #expect(encoded.percentDecoded == (bytes, true))
        }
        #expect(Bytes(utf8: "a%é").percentEncoded { $0 < 0x80 } == Bytes(utf8: "a%25%C3%A9"))
        #expect(Bytes(utf8: "+%4a%4G%4").percentDecoded == (Bytes(utf8: "+J%4G%4"), false))
        let plain = Bytes(utf8: String(repeating: "plain text ", count: 10))
        #expect(address(plain.percentEncoded { $0 < 0x80 }) == address(plain))
        #expect(address(plain.percentDecoded.bytes) == address(plain))
    }

    @Test("A swap of neighbours is one edit")
    func edits() {
        for (a, b, count) in [("", "abc", 3), ("name", "naem", 1), ("kitten", "sitting", 3), ("get", "get", 0)] {
            #expect(editDistance(Array(a), Array(b)) == count)
        }
    }
}
