import Admission
import Base
import Keyspace

/// What the store knows about one watch. A member may have millions, so keep it small.
struct Watcher: Sendable {
    enum Place: Sendable, Equatable {
        /// In the group that follows the current revision.
        case synced
        /// In the group of this `HistoryPass`.
        case pass(UInt64)
        /// Waiting for its client's turn to read by itself.
        case queued
        /// It has `holds`, and nothing is read for it.
        case held
        /// Its last news is out. The record stays until the transport ends the watch.
        case ended
    }

    struct Holds: OptionSet, Sendable {
        let rawValue: UInt8
        static let busy = Holds(rawValue: 1)
        static let paused = Holds(rawValue: 2)
        static let unjudged = Holds(rawValue: 4)
        /// `WatchRights` has ended it, and drops the news that was found earlier.
        static let forbidden = Holds(rawValue: 8)
    }

    let id: WatchID
    let caller: Caller
    let client: Flow
    let stream: UInt64
    /// All its changes through this revision have been found. While it is in an audience, its group's cursor counts instead.
    var revision: UInt64
    /// Its audience within its group; nil while the group has not reached `revision`.
    var audience: UInt64?
    var seat: Int32 = 0
    /// Only `WatcherTable.move` sets it.
    var place = Place.held
    var holds = Holds()
    let outlivesLeader: Bool
    /// It has had no news yet.
    var isNew = true
    /// See `WatchRights.epoch`.
    var allowedIn: UInt32 = 0
    let request: WatchRequest

    init(_ id: WatchID, _ request: WatchRequest, after revision: UInt64, _ options: WatchOptions) {
        self.id = id
        self.request = WatchRequest(request.keys.inOneAllocation, request.form)
        self.revision = revision
        caller = options.caller
        client = options.client
        stream = options.stream
        outlivesLeader = options.outlivesLeader
    }
}

extension KeyRange {
    fileprivate var inOneAllocation: KeyRange {
        guard case .span(let start, let end?) = self else { return self }
        let both = Bytes(capacity: start.count + end.count) { room in
            start.withUnsafeBytes { room.copyMemory(from: $0) }
            end.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: room[start.count...]).copyMemory(from: $0) }
            return room.count
        }
        return .span(from: both[0..<start.count], before: both[start.count..<both.count])
    }
}
