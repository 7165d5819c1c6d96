import Base
import Keyspace
import Testing
import Wire

@Suite("The keys in the answer to etcd's Range")
struct EtcdListTests {
    @Test("are written by hand as protobuf-c writes them, and their size is known beforehand")
    func sameBytes() {
        let values: [Value] = [.data(Bytes()), .data("v"), .data(Bytes([UInt8](repeating: 7, count: 20_000)))]
        let entries = values.flatMap { value in
            [0, 1, 128, UInt64.max >> 1].map { number in
                KeyEntry(key: "key", value: value, created: number, modified: number / 2, version: number / 3, lease: 0 &- number)
            }
        }
        let codec = Wire.Codec()
        let byHand = Wire.Etcd.encodeRangePart(entries[...])
        // The same message, behind a tag and its length.
        let byLibrary = codec.encodeEtcdRangeStream(entries)
        #expect(byLibrary[1 + varintLength(UInt64(byHand.count))..<byLibrary.count] == byHand)
        #expect(Wire.Etcd.sizeInRange(entries) == byHand.count)
    }
}
