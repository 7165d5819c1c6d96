import Base
import Consensus
import Keyspace
import LogFormat
import Storage

/// Snapshots from a leader (dissertation 5.3): checked and written as they come, and put in the place of the state when they
/// are durable; until then everything stays as it was.
///
/// If memory is too small for both stores, the snapshot is only checked and written, and the process restarts to load it. To Raft and
/// to the disk, that is a crash just after the snapshot became durable.
struct SnapshotInstaller: ~Copyable {
    /// A snapshot on its way in. Its content is in `store`.
    struct Incoming {
        var senderTerm: Term
        let index: Index
        let term: Term
        var received = 0
        /// The last piece. It is answered first and decoded in the next turn, while the leader sends the piece behind it.
        var undecoded = Bytes()
        /// What was wrong with a piece that is answered already.
        var fault: SnapshotFault?
        /// The answer that waits: for the disk to keep up, or to be done.
        var call: UInt64?
        /// Those of the pieces before it, which wait for the disk too.
        var earlierReplies: [SnapshotReply] = []
        /// Known when all of it is in.
        var point: SnapshotPoint?

        init(_ chunk: SnapshotChunk) {
            senderTerm = chunk.term
            index = chunk.index
            term = chunk.indexTerm
        }
    }

    private var incoming: Incoming?
    /// No leader's snapshot is taken in before this instant.
    var installsFrom = Instant.zero
    private var store: IncomingStore?
    /// The snapshot that proved too large to build beside the current store.
    private var oversized: Index = 0
    /// When the process restarts. Until then it ignores its peers, or the leader would send the snapshot again.
    private(set) var reloadAt = Instant.never

    var receivedBytes: Int? { incoming?.received }
    var incomingIndex: Index? { if case .some = incoming { incoming?.index } else { nil } }

    mutating func take(
        _ chunks: inout [SnapshotChunk], _ room: borrowing DiskRoom, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore,
        into effects: inout ReplicaEffects
    ) {
        decodeLastPiece()
        for chunk in chunks {
            if let result = take(chunk, room, &snapshotter, &core, into: &effects) {
                effects.snapshotReplies.append(SnapshotReply(call: chunk.call, result: result))
            }
        }
        chunks.clear()
    }

    /// The answer; nil when it has to wait.
    mutating func take(
        _ chunk: SnapshotChunk, _ room: borrowing DiskRoom, _ snapshotter: inout Snapshotter, _ core: inout ReplicaCore,
        into effects: inout ReplicaEffects
    ) -> SnapshotReply.Result? {
        if chunk.term < core.raft.term || core.raft.role == .leader { return .refused("its term is over") }
        // The leader's heartbeats bring its term; nothing is installed before that is durable.
        guard chunk.term == core.raft.term, core.raft.isTermDurable, chunk.indexTerm <= chunk.term, core.now >= installsFrom else {
            return .wait
        }
        if chunk.index <= core.keyspace.appliedIndex { return .installed }
        if let current = incoming, current.index != chunk.index || current.term != chunk.indexTerm {
            if current.point != nil { return .wait }
            giveUp("a newer snapshot arrived", &core, into: &effects)
        }
        if incoming?.point == nil, let store, store.isBuilt, !fits(store.bytes + chunk.data.count, core) {
            oversized = chunk.index
            giveUp("the transfer starts over", &core, into: &effects)
        }
        if incoming == nil {
            // What found no space is not written again and again as fast as it comes.
            guard core.now >= room.snapshotRetryAt else { return .refused("the disk is full") }
            guard chunk.offset == 0 else { return .next(offset: 0) }
            guard snapshotter.yieldToLeader(&core) else { return .wait }
            incoming = Incoming(chunk)
            store = IncomingStore(isBuilt: chunk.index != oversized && fits(0, core))
            core.storage.beginSnapshot(index: chunk.index, term: chunk.indexTerm)
        }
        guard let current = incoming else { return .next(offset: 0) }
        if current.point != nil {
            // Asked again by a leader that lost the answer.
            if let call = current.call { effects.snapshotReplies.append(SnapshotReply(call: call, result: .wait)) }
            incoming.update { $0.call = chunk.call }
            return nil
        }
        guard chunk.offset == current.received else { return .next(offset: current.received) }
        return takeIn(chunk, &core, into: &effects)
    }

    /// A restart frees only the current store, so a member with a small one never restarts.
    private func fits(_ incomingBytes: Int, _ core: borrowing ReplicaCore) -> Bool {
        let own = core.keyspace.space.storeBytes
        return own + incomingBytes <= core.limits.installBytes && !core.isShortOfMemory || own <= core.limits.installBytes / 16
    }

    private mutating func takeIn(_ chunk: SnapshotChunk, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) -> SnapshotReply
        .Result?
    {
        do throws(SnapshotFault) {
            decodeLastPiece()
            incoming.update {
                if let call = $0.call.take() { $0.earlierReplies.append(SnapshotReply(call: call, result: .next(offset: $0.received))) }
                $0.undecoded = chunk.data
                $0.received += chunk.data.count
                $0.senderTerm = chunk.term
            }
            if chunk.isLast { decodeLastPiece() }
            if let fault = incoming?.fault { throw fault }
            if chunk.isLast { try complete() }
        } catch {
            giveUp("\(error)", &core, into: &effects)
            return .refused("\(error)")
        }
        core.storage.appendToSnapshot(chunk.data)
        if chunk.isLast {
            core.storage.finishSnapshot()
            answerEarlierPieces(window: 0, into: &effects)
        }
        incoming.update { $0.call = chunk.call }
        return nil
    }

    var hasUndecodedPiece: Bool { if case .some = incoming { incoming?.undecoded.isEmpty == false } else { false } }

    private mutating func decodeLastPiece() {
        guard hasUndecodedPiece, let current = incoming, current.fault == nil else { return }
        incoming.update { $0.undecoded = Bytes() }
        do throws(SnapshotFault) { try store?.feed(current.undecoded) } catch { incoming.update { $0.fault = error } }
    }

    /// What came in must be what was announced.
    private mutating func complete() throws(SnapshotFault) {
        guard let current = incoming, let head = try store?.finish(), head.index == current.index, head.term == current.term else {
            throw .damaged(at: 0, "it is not the snapshot that was announced")
        }
        let configuration: Configuration
        do { configuration = try Configuration(decoding: head.configuration) } catch {
            throw .damaged(at: 0, "its configuration cannot be read")
        }
        let point = SnapshotPoint(
            index: head.index, term: head.term,
            configuration: PlacedConfiguration(index: head.configurationIndex, configuration: configuration),
            timeMs: head.timeMs, succession: head.succession)
        incoming.update { $0.point = point }
    }

    /// Answers a chunk that was taken in, as soon as the disk has not too much to write.
    mutating func step(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard let current = incoming, current.point == nil, let call = current.call,
            core.storage.snapshotBacklogBytes < core.limits.snapshotBacklogBytes
        else { return }
        let window = core.isShortOfMemory ? 0 : core.raft.parameters.maxInflightBytes
        answerEarlierPieces(window: window, into: &effects)
        incoming.update { $0.call = nil }
        effects.snapshotReplies.append(SnapshotReply(call: call, result: .next(offset: current.received), window: window))
    }

    private mutating func answerEarlierPieces(window: Int, into effects: inout ReplicaEffects) {
        for reply in incoming?.earlierReplies ?? [] {
            effects.snapshotReplies.append(SnapshotReply(call: reply.call, result: reply.result, window: window))
        }
        incoming.update { $0.earlierReplies = [] }
    }

    /// What entries have overtaken is of no use any more, and must not keep this member from taking its own.
    mutating func dropIfOvertaken(_ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard let current = incoming, current.point == nil, current.index <= core.keyspace.appliedIndex else { return }
        incoming.update { $0.call = nil }
        if let call = current.call { effects.snapshotReplies.append(SnapshotReply(call: call, result: .installed)) }
        giveUp("", &core, into: &effects)
    }

    mutating func giveUp(_ reason: String, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        guard incoming != nil else { return }
        answerEarlierPieces(window: 0, into: &effects)
        if let call = incoming?.call {
            effects.snapshotReplies.append(SnapshotReply(call: call, result: .refused(reason)))
        }
        incoming = nil
        effects.abandonedStore = store.take()
        core.storage.abandonSnapshot()
    }

    /// Nil unless all of the snapshot at this index is in.
    func arrived(_ index: Index) -> InstalledSnapshot? {
        guard let current = incoming, current.index == index, let point = current.point else { return nil }
        return InstalledSnapshot(point: point, senderTerm: current.senderTerm)
    }

    /// The snapshot at this index is durable. Returns true if only a restart can load it.
    mutating func planReload(of index: Index, _ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) -> Bool {
        guard arrived(index) != nil, store?.isBuilt == false else { return false }
        if let call = incoming?.call { effects.snapshotReplies.append(SnapshotReply(call: call, result: .installed)) }
        incoming.update { $0.call = nil }
        reloadAt = core.now + core.limits.reloadPause
        return true
    }

    /// Tells the leader that its snapshot is durable, and hands over the store that it holds.
    mutating func finish(into effects: inout ReplicaEffects) -> Keyspace? {
        if let call = incoming.take()?.call { effects.snapshotReplies.append(SnapshotReply(call: call, result: .installed)) }
        return store.take()?.takeKeyspace()
    }
}
