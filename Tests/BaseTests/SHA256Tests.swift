import Base
import Testing

@Suite("SHA-256")
struct SHA256Tests {
    private func sum(_ pieces: [Bytes]) -> String {
        var sum = SHA256()
        for piece in pieces { sum.add(piece) }
        return sum.finish().array.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    @Test("The examples of NIST, in one piece and in several")
    func examples() {
        let long: Bytes = "abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"
        #expect(sum([]) == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
        #expect(sum(["abc"]) == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad")
        #expect(sum([long]) == "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1")
        #expect(sum([long[0..<5], long[5..<56]]) == sum([long]))
        let million = Array(repeating: Bytes(repeatElement(97, count: 1_000)), count: 1_000)
        #expect(sum(million) == "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0")
    }

    @Test("A copy continues independently")
    func copies() {
        var (first, whole) = (SHA256(), SHA256())
        first.add("ab")
        var second = first
        first.add("x")
        second.add("c")
        whole.add("abc")
        let (changed, copied, expected) = (first.finish(), second.finish(), whole.finish())
        #expect(copied == expected)
        #expect(changed != expected)
    }
}
