import Base
import Foundation
import Testing

@testable import Gateway

@Suite struct JSONReadingTests {
    private func failure(_ text: String, _ encoding: String.Encoding = .utf8) -> JSONText.Failure? {
        do {
            _ = try JSONText(reading: Bytes(text.data(using: encoding)!))
            return nil
        } catch {
            return error
        }
    }

    @Test(arguments: [
        #"{"a":1,"a":2}"#, #"[{"b":[{"a":1,"a":2}]}]"#, #"{"a":{"x":[1,{"a":1}]},"a":1}"#, #"{"\u0061":1,"a":2}"#, #"{"a":"\"","a":2}"#,
    ])
    func `a repeated name is refused however it is written`(text: String) {
        #expect(failure(text)?.what == "duplicate field 'a'")
    }

    @Test(arguments: [#"{"a":{"a":{"a":"a"}},"b":["a","a"]}"#, #"[{"a":1},{"a":1}]"#, #"{"a":"\",\"a\":1"}"#, #"{"a\\":1,"a":2}"#])
    func `the same text elsewhere is no repetition`(text: String) { #expect(failure(text) == nil) }

    @Test func `other encodings than UTF-8 are refused`() {
        for encoding in [String.Encoding.utf16, .utf16LittleEndian, .utf16BigEndian, .utf32] {
            #expect(failure(#"{"a":1}"#, encoding) != nil)
        }
    }

    @Test func `parsing stops at the first wrong byte, however much follows`() {
        let rest = String(repeating: "[", count: 100_000)
        for (start, place) in [("", JSONText.maxDepth), ("{", 1), ("}", 0), (",", 0), (#"{"a","#, 4), ("[1 ", 3), (#""\"#, 2)] {
            #expect(failure(start + rest)?.at == place, "\(start)")
        }
    }

    @Test func `members, values and combining marks are bounded`() {
        func object(_ count: Int) -> String { "{" + (0..<count).map { "\"\($0)\":0" }.joined(separator: ",") + "}" }
        func marks(_ count: Int) -> String { "\"a" + String(repeating: "\u{301}", count: count) + "\"" }
        #expect([object(64), object(65), marks(1_000), marks(1_001)].map { failure($0) == nil } == [true, false, true, false])
        #expect(failure("[" + String(repeating: "[],", count: JSONText.maxValues) + "1]")?.at == 3 * JSONText.maxValues - 2)
    }

    @Test func `only the native API allows a byte order mark and trailing commas`() throws {
        #expect(try JSONText(body: "\u{feff}{\"a\":[1, ],}").text == #"{"a":[1]}"#)
        #expect(failure("[1,]") != nil)
        for body: Bytes in ["[,]", "[1,,]", "{,}"] { #expect(throws: JSONText.Failure.self) { try JSONText(body: body) } }
    }

    @Test func `an error names the path to its value`() {
        let body: Bytes = #"{"operations":[{"ping":{}},{"set":{"key":"a","value":{"list":["x",1]}}}]}"#
        let error = #expect(throws: BadRequest.self) { try OperationName.transact.decode(JSONText(body: body)) }
        #expect(error?.message == "operations.[1].set.value.list.[1] has the wrong type")
    }

    @Test func `base 64 agrees with Foundation's`() {
        for count in 0..<70 {
            let data = Data((0..<count).map { UInt8(truncatingIfNeeded: $0 * 151 + count) })
            #expect(base64(Bytes(data)) == data.base64EncodedString())
            #expect(Bytes(base64: data.base64EncodedString()) == Bytes(data))
        }
        #expect(["YQ", "Y===", "====", "YQ==YQ==", "Y Q=", "YR=="].compactMap { Bytes(base64: $0) }.isEmpty)
        #expect(Bytes(base64: "YR==", mustBeCanonical: false) == "a")
    }
}
