import Base
import Keyspace
import Testing
import Wire

@testable import Gateway

@Suite struct JSONWritingTests {
    private let binary = Bytes([UInt8](repeating: 0xfe, count: 100_001))

    @Test(arguments: [1, 1_000, 64 << 10])
    func `a value is written in bounded pieces`(limit: Int) {
        let long = String(repeating: "é\n🦦", count: 20_000)
        let value = (["z": [1, 2], "none": nil, "text": long, "bytes": binary, "empty": [Int](), "a": [:] as JSONObject] as JSONObject).json
        var (stream, text) = (JSONStream(value), [UInt8]())
        while !stream.isFinished {
            let piece = stream.next(upTo: limit)
            #expect(piece.count < limit + 10_000)
            text += piece.array
        }
        let expected = #"{"a":{},"bytes":{"base64":"\#(base64(binary))"},"empty":[],"text":\#(JSONText.string(long).text),"z":[1,2]}"#
        #expect(text.elementsEqual(expected.utf8))
        #expect(value.length == text.count)
    }

    @Test(arguments: [1, 1_000, 64 << 10])
    func `a list of short and long strings is resumed where it stopped`(limit: Int) {
        let items = (0..<900).map { String(repeating: "\"\($0)", count: $0 % 300 == 0 ? 9_000 : $0 % 3) }
        var (stream, text) = (JSONStream(ItemList(items.map(Bytes.init(utf8:))).json), [UInt8]())
        while !stream.isFinished { text += stream.next(upTo: limit).array }
        #expect(text.elementsEqual(JSONText.array(items.map(JSONText.string)).text.utf8))
    }

    @Test(arguments: [1, 1_000, 64 << 10], [false, true])
    func `entries are written as their objects would be`(limit: Int, withValues: Bool) throws {
        let parts: [Bytes] = ["a\"b", Bytes(utf8: String(repeating: "é", count: 9_000)), [0xff]]
        let values = parts.map(Value.data) + [.list(["x", "y"])]
        let entries = parts.flatMap { key in
            values.map { KeyEntry(key: key, value: $0, created: 1, modified: .max, version: 3, lease: UInt64($0.size % 2)) }
        }
        let objects = entries.map { entry -> JSONObject in
            [
                "key": entry.key, "value": withValues ? entry.value : nil, "created": 1, "revision": entry.modified, "version": 3,
                "lease": entry.lease == 0 ? nil : entry.lease,
            ]
        }
        var (stream, text) = (JSONStream(.entries(entries, withValues: withValues)), [UInt8]())
        while !stream.isFinished { text += stream.next(upTo: limit).array }
        let written = try JSONText(reading: Bytes(text)).items { $0 }
        let expected = try JSONText(reading: objects.json.text).items { $0 }
        for name in ["key", "value", "created", "revision", "version", "lease"] {
            #expect(written.map { $0[name]?.text } == expected.map { $0[name]?.text })
        }
    }

    @Test(arguments: [1, 1_000, 64 << 10])
    func `a range that comes in parts becomes one object, in etcd's order`(limit: Int) throws {
        let type = try #require(Schema.etcd.calls["/etcdserverpb.KV/Range"]).answer
        let (first, second) = (#"{"key":"YQ==","value":"\#(base64(binary))"}"#, #"{"key":"Yg==","lease":"-1"}"#)
        var parts = try [#"{"header":{},"more":true,"count":7}"#, #"{"kvs":[\#(first)]}"#, #"{"kvs":[\#(second)]}"#].map {
            try Schema.etcd.message(JSONText(reading: Bytes(utf8: $0)), as: type)
        }
        var (transcoder, text) = (JSONTranscoder(type, length: parts.reduce(0) { $0 + $1.count }), [UInt8]())
        while !transcoder.isFinished {
            if transcoder.needsInput { transcoder.feed(parts.removeFirst()) }
            var writer = ByteWriter()
            try transcoder.write(to: &writer, upTo: limit)
            let piece = writer.finish()
            #expect(piece.count < limit + 33_000)
            text += piece.array
        }
        #expect(text.elementsEqual(#"{"header":{},"kvs":[\#(first),\#(second)],"more":true,"count":"7"}"#.utf8))
    }
}
