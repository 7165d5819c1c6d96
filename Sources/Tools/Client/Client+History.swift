import Base
import GRPC
import Keyspace
import Wire

// How much the store remembers of its past.
extension Client {
    /// Forgets what the store was before a revision, which itself stays readable. Gives back the store's revision, and the earliest that
    /// can be read now.
    @discardableResult
    public func compact(to revision: UInt64) async throws(ClientError) -> (revision: UInt64, compacted: UInt64) {
        // What is compacted stays so: to do it again changes nothing.
        let answer = try await call(Self.compactPath, codec.encodeCompactRequest(revision), isSafe: true)
        return try read(answer, isWrite: true, codec.decodeCompacted)
    }

    /// Says for how long, and in how many bytes, the store remembers what keys were; what is nil stays as it is. Answered as `compact`
    /// is.
    @discardableResult
    public func setHistory(_ change: HistoryChange) async throws(ClientError) -> (revision: UInt64, compacted: UInt64) {
        let answer = try await call(Self.setHistoryPath, codec.encode(change), isSafe: false)
        return try read(answer, isWrite: true, codec.decodeCompacted)
    }

    private static let compactPath = MethodPath(Wire.Path.kvCompact)
    private static let setHistoryPath = MethodPath(Wire.Path.clusterSetHistory)
}
