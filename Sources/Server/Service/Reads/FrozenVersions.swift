import EventLoop
import Base
import Keyspace
import Node
import Replica

/// Who holds the versions of the store that the replica has frozen. The replica counts what they retain, and decides which must end.
final class FrozenVersions {
    private let engine: Engine
    /// By the request that froze the version.
    private var endings: [RequestID: () -> Void] = [:]

    init(_ engine: Engine) { self.engine = engine }

    /// `end` is called if the version retains too much, and must make the holder let go of it.
    func hold(_ id: RequestID, end: @escaping () -> Void) { endings[id] = end }

    /// Replaces that handler, unless the version is released already.
    func whenTooOld(_ id: RequestID, _ end: @escaping () -> Void) { if endings[id] != nil { endings[id] = end } }

    func narrow(_ id: RequestID, to scan: KeyScan) {
        engine.node.replica.narrowVersion(id, to: scan.unread, keepsHistory: scan.revision != 0)
    }

    func noteProgress(of id: RequestID) { engine.node.replica.noteProgress(ofVersion: id, at: Loop.now) }

    func release(_ id: RequestID) {
        endings[id] = nil
        engine.node.replica.releaseVersion(id)
    }

    func end(_ ids: [RequestID]) { for id in ids { endings.removeValue(forKey: id)?() } }
}

extension Call {
    /// For a read whose version retains too much. etcd's clients retry only after UNAVAILABLE.
    var readTooSlow: Failure {
        Failure(
            dialect == .native ? .resourceExhausted : .unavailable,
            "read cancelled: the values overwritten since it began do not fit in --memory. Retry, or resume after the last key",
            reason: .atLimit)
    }
}
