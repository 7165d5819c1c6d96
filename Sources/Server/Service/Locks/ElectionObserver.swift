import Base
import Keyspace
import Watch

/// Follows the leaders of an election. As in etcd, a leader that resigns at once may be missed.
final class ElectionObserver {
    private let queue: LockQueue
    private let send: (KeyEntry, _ revision: UInt64) -> Void
    private var told: (key: Bytes, modified: UInt64)?
    /// The leader's key, while all its values through `revision` are sent.
    private var followed: (key: Bytes, revision: UInt64)?
    private var exchange: any Exchange { queue.call.exchange }

    init(_ queue: LockQueue, send: @escaping (KeyEntry, UInt64) -> Void) { (self.queue, self.send) = (queue, send) }

    func advance() {
        guard !exchange.isClosed else { return }
        exchange.onWritable = nil
        guard exchange.isWritable else { return exchange.onWritable = advance }
        guard exchange.hasRoom else { return exchange.whenRoom(advance) }
        if let followed { return queue.awaitChanges(of: WatchRequest(.key(followed.key)), after: followed.revision, then: follow) }
        queue.findLeader { [self] leader, revision in
            guard leader == nil else { return found(leader, at: revision) }
            queue.awaitChanges(of: WatchRequest(.prefix(queue.prefix), only: .set), after: revision) { [self] in
                found($0.first?.now, at: $0.first?.revision ?? revision)
            }
        }
    }

    private func found(_ leader: KeyEntry?, at revision: UInt64) {
        if exchange.hasRoom { tell(leader, at: revision) }
        advance()
    }

    private func follow(_ changes: [KeyChange]) {
        if changes.isEmpty { followed = nil }
        for change in changes where followed != nil && exchange.isWritable && exchange.hasRoom { tell(change.now, at: change.revision) }
        advance()
    }

    private func tell(_ leader: KeyEntry?, at revision: UInt64) {
        guard let leader, leader.value.kind != .list else { return followed = nil }
        if told?.key != leader.key || told?.modified != leader.modified { send(leader, revision) }
        let key = leader.key.compacted()
        (told, followed) = ((key, leader.modified), (key, revision))
    }
}
