import Base

/// The constants of bbolt's file format (docs/internals/backup-format.md).
enum BoltFormat {
    static let magic: UInt32 = 0xed0c_daed
    static let version: UInt32 = 2
    /// The page size of the files written here.
    static let pageBytes = 4096
    /// The page's number, kind, element count and number of overflow pages.
    static let pageHeadBytes = 16
    static let elementBytes = 16

    static let branch: UInt16 = 1
    static let leaf: UInt16 = 2
    static let meta: UInt16 = 4
    static let freeList: UInt16 = 16

    /// FNV-1a.
    static func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        bytes.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}

/// A key and its value. The value is `value` followed by `suffix`, so that a large suffix need not be copied.
struct BoltRecord {
    var key: Bytes
    var value: Bytes
    var suffix: Bytes

    init(_ key: Bytes, _ value: Bytes, suffix: Bytes = Bytes()) { (self.key, self.value, self.suffix) = (key, value, suffix) }

    /// Bytes in a page.
    var size: Int { BoltFormat.elementBytes + key.count + value.count + suffix.count }
}

struct BoltBucket {
    let name: Bytes
    let records: AnySequence<BoltRecord>

    /// `records` must ascend by key, and be the same each time they are read.
    init(_ name: Bytes, _ records: some Sequence<BoltRecord>) { (self.name, self.records) = (name, AnySequence(records)) }
}
