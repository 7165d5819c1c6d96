import Base
import Keyspace

/// Finds a lock or an election that has waiters. Each contender has a key that ends with a slash and its lease ID in hexadecimal.
struct LockQueues {
    private var held: Set<Bytes> = []
    /// The prefix of one that has more than one contender.
    private(set) var contended: Bytes?

    mutating func add(_ entry: KeyEntry) {
        guard entry.lease != 0 else { return }
        let suffix = Array("/\(String(Int64(bitPattern: entry.lease), radix: 16))".utf8)
        let key = entry.key.array
        guard key.suffix(suffix.count).elementsEqual(suffix) else { return }
        let name = key.dropLast(suffix.count).withUnsafeBytes { Bytes(copying: $0) }
        if !held.insert(name).inserted { contended = name }
    }
}
