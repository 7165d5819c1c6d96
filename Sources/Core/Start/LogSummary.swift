import Base
import Consensus
import LogFormat
import Replica
public import Storage

/// What `Start` needs to know of a recovered directory.
public struct LogSummary: Sendable {
    let identity: Identity
    /// The first configuration; nil until the member has found its cluster.
    let first: Configuration?
    let lastIndex: Index
    let hardState: HardState
    let lastSegment: UInt64?
    /// The last write of a client among the newest entries.
    let lastWrite: (index: Index, timeMs: UInt64)?
    /// The entries through this one were not looked at, and may be writes.
    let unreadThrough: Index
    /// The cluster has never had another member.
    let hasBeenAlone: Bool
    /// The kinds of the newest entries that are not bookkeeping.
    let dataKinds: Set<Entry.Kind>

    public init(_ disk: Recovered) {
        identity = disk.identity
        first = disk.bootstrap
        lastIndex = disk.lastIndex
        hardState = disk.hardState
        lastSegment = disk.lastSegment
        lastWrite = disk.tail.last(where: \.isClientWrite).map { ($0.index, $0.timeMs) }
        unreadThrough = disk.tail.first?.index.previous ?? disk.lastIndex
        let configurations = [disk.bootstrap].compactMap(\.self) + disk.configurations.map(\.configuration)
        hasBeenAlone =
            disk.snapshot == nil && configurations.allSatisfy { $0.members.map(\.id) == [disk.identity.member] && $0.reservations.isEmpty }
        dataKinds = Set(disk.tail.lazy.filter { !$0.isBookkeeping }.map(\.kind))
    }

    /// The member has neither voted nor heard from a leader.
    var hasSeenNoElection: Bool { hardState.term == 0 && lastIndex == 0 }
}
