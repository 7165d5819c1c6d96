#if NIO
import GRPCCore

/// The store in which a revision counts. A store that is wiped, restored or rebuilt gets another ID, and reuses revisions.
struct ClusterID: Sendable {
    /// 0 until the first response.
    private(set) var value: UInt64

    init(_ value: UInt64 = 0) { self.value = value }

    func conflicts(with other: UInt64) -> Bool { value != 0 && value != other }

    /// Remembers the first ID, and throws the status for compaction on any other.
    mutating func confirm(_ other: UInt64) throws {
        guard !conflicts(with: other) else {
            throw RPCError(code: .outOfRange, message: "the store was wiped, restored or rebuilt; read the keys again")
        }
        if value == 0 { value = other }
    }
}
#endif
