import Base
import Keyspace

/// The prefix under which a request counts: a Kubernetes resource, or else the first two folders.
enum LoadPrefix {
    static func length(ofKey key: UnsafeRawBufferPointer) -> Int {
        guard let first = Folders.length(of: key, below: 0) else {
            // `user:17` and `job0042` count as `user:` and `job`.
            let end = key.dropFirst().firstIndex { (UInt8(ascii: "0")...UInt8(ascii: ":")).contains($0) }
            return end.map { key[$0] == UInt8(ascii: ":") ? $0 + 1 : $0 } ?? key.count
        }
        return Folders.resourceLength(of: key, below: first) ?? first
    }

    /// How many bytes of `start` all keys of a range begin with.
    static func sharedLength(from start: Bytes, before end: Bytes?) -> Int {
        guard let end else { return 0 }
        let most = min(start.count, end.count, LoadName.mostBytes)
        guard let first = (0..<most).first(where: { start[$0] != end[$0] }) else { return most }
        return end.count == first + 1 && end[first] == start[first] &+ 1 ? first + 1 : first
    }

    static func name(of keys: KeyRange) -> LoadName {
        let (start, end) = keys.bounds
        let shared = start[0..<sharedLength(from: start, before: end)]
        return LoadName(shared[0..<shared.withUnsafeBytes(length(ofKey:))])
    }

    /// Light rows are merged into their first folder, so that load which is spread over very many still shows.
    static func parent(of prefix: Bytes) -> Bytes? { prefix.withUnsafeBytes { Folders.length(of: $0, below: 0) }.map { prefix[0..<$0] } }
}
