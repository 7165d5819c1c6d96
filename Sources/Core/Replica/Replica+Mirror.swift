import Base
import Keyspace

// A store that follows an etcd, or has handed over to one, cannot know whether etcd has newer data.
extension Replica {
    /// A running mirror reports several times within this interval, even while etcd is idle.
    private static let mirrorPatience = Interval.seconds(10)

    public func hasLostMirror(at now: Instant) -> Bool { isMirror && now > (applier.mirroredAt ?? now) + Self.mirrorPatience }

    /// Why a read of keys is refused; ask once its read index is applied. A read at a given `revision` (not 0) cannot be stale, so the
    /// mirror makes its own reads that way.
    public func mirrorRefusal(ofReadAt revision: UInt64, _ freshness: Freshness) -> Failure? {
        isMirror && freshness != .local && revision == 0 ? .mayBeBehindEtcd : nil
    }

    public func mirrorRefusal(of command: Command, _ freshness: Freshness) -> Failure? {
        guard isMirror else { return nil }
        return switch command {
        case .single(.ping): nil
        case .single(.past(let revision, _)): mirrorRefusal(ofReadAt: revision, freshness)
        case .single(.range(let query)): mirrorRefusal(ofReadAt: query.revision, freshness)
        default: mirrorRefusal(ofReadAt: 0, freshness)
        }
    }
}

extension Entry {
    /// A mirror brings changes, or confirms that etcd has none. The data begins with `MirrorBatch.after`, which is 0 in other batches.
    var isMirrorProgress: Bool { kind == .mirror && !data.hasPrefix([0]) }
}

extension Failure {
    fileprivate static let mayBeBehindEtcd = Failure(
        .unavailable,
        "this store serves no linearizable reads: it is mirroring an etcd cluster, or has handed over to one, so its data may be stale. "
            + "Read from etcd, or ask for a local (serializable) read")
}
