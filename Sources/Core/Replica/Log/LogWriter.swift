@_spi(Sabotage) import Base
import Consensus
import DequeModule
import Storage

/// Hands Raft's writes to storage, and holds back the messages that depend on them.
struct LogWriter: ~Copyable {
    /// The last write handed to storage, and the last one that is on disk. Invariant: durable <= issued.
    private(set) var issued: WriteToken = 0
    private var durable: WriteToken = 0
    /// Messages that wait for the disk. Invariant: tokens ascend, and all are later than `durable`.
    private var whenDurable = Deque<(token: WriteToken, message: Message)>()

    var isSynced: Bool { issued == durable }
    var waitingMessages: Int { whenDurable.count }

    func check(_ invariants: inout Invariants) {
        invariants.expect(durable <= issued, otherwise: "a write is durable that was not issued")
        invariants.expect(whenDurable.first?.token ?? issued.next > durable, otherwise: "a message waits for a write that is durable")
        invariants.expect(whenDurable.last?.token ?? 0 <= issued, otherwise: "a message waits for a write that was not issued")
    }

    mutating func write(_ core: inout ReplicaCore) {
        guard let write = core.raftEffects.write else { return }
        issued = write.token
        core.storage.write(
            token: write.token.rawValue, hardState: write.hardState, truncateFrom: write.truncateFrom,
            restartAfter: write.restartAfter, entries: write.entries)
        if write.restartAfter != nil { core.firstIndex = core.storage.firstIndex }
    }

    /// Pitfalls 4 and 36: a vote or an acknowledgement waits for the write it stands for. Without a write of its own it
    /// waits for all earlier ones.
    mutating func sendWhenDurable(_ core: borrowing ReplicaCore, into effects: inout ReplicaEffects) {
        guard !core.raftEffects.sendAfterWrite.isEmpty else { return }
        if isSynced || core.limits.sabotage == .sentBeforeSync {
            effects.send.append(contentsOf: core.raftEffects.sendAfterWrite)
        } else {
            for message in core.raftEffects.sendAfterWrite { whenDurable.append((issued, message)) }
        }
    }

    mutating func noteDurable(_ token: UInt64, _ core: inout ReplicaCore, into effects: inout ReplicaEffects) {
        durable = WriteToken(token)
        core.input.durable = durable
        while let first = whenDurable.first, first.token <= durable {
            effects.send.append(first.message)
            whenDurable.removeFirst()
        }
    }
}
