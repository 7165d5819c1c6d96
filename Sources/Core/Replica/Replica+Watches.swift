public import Keyspace
import Watch

// What the server may know about watchers between two turns.
extension Replica {
    /// The revision through which a watcher has been given all its changes; nil unless it is up to date.
    public func progress(of id: WatchID) -> UInt64? { watchers.progress(of: id) }

    /// See `Keyspace.hasOutgrown`.
    public func hasOutgrown(_ reader: RevisionReader) -> Bool { keyspace.hasOutgrown(reader) }
}
