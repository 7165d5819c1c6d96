public import Admission
public import Base
public import Keyspace

/// Names a watcher; whoever carries the news gives the numbers.
public struct WatchID: Number {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// What a watcher wants to hear of.
public struct WatchRequest: Sendable, Hashable {
    public var keys: KeyRange
    public var form: Form

    /// Which changes of these keys, and how.
    public struct Form: Sendable, Hashable {
        /// Whether each comes with what the key was before.
        public var wantsBefore: Bool
        /// Nil: of both kinds.
        public var only: KeyChange.Kind?
        /// Whether all changes of one revision come together, however many bytes they are.
        public var isWhole: Bool

        public func takes(_ change: KeyChange) -> Bool { only == nil || only == change.kind }
    }

    public init(_ keys: KeyRange, wantsBefore: Bool = false, only: KeyChange.Kind? = nil, isWhole: Bool = false) {
        self.init(keys, Form(wantsBefore: wantsBefore, only: only, isWhole: isWhole))
    }

    init(_ keys: KeyRange, _ form: Form) {
        self.keys = keys
        self.form = form
    }
}

public enum WatchInput: Sendable {
    /// `from`: the first revision whose changes are wanted. Clients take turns at reading the past.
    case begin(WatchID, WatchRequest, from: UInt64, by: Caller = .anonymous, client: Flow = .member)
    /// It cannot take more, and is told nothing until it is `ready` again.
    case busy(WatchID)
    case ready(WatchID)
    case end(WatchID)
    /// How far are these, taken together? The first of them is answered, and only if all are up to date.
    case progress(of: [WatchID])
    /// Tells each of these its progress, if it is up to date.
    case report(to: [WatchID])
}

/// The same for all of `watchers`.
public struct WatchNews: Sendable, Equatable {
    public enum Ending: Sendable, Equatable {
        /// What comes next is compacted, and this is the earliest revision that can be read.
        case compacted(earliest: UInt64)
        /// This member has heard from no leader for some seconds: it may be cut off, and others know more.
        case leaderless
        /// The caller may not read these keys, or no longer. This news tells no revision.
        case forbidden(AuthRefusal)
    }

    public var watchers: [WatchID]
    /// All changes up to this revision are told, with these. Changes of the next one are a part of it: the rest follows.
    public var revision: UInt64
    /// In order. Empty: nothing has happened to these keys.
    public var changes: [KeyChange] = []
    /// Replaces `changes` for a watcher that wants revisions whole, when `revision` is too large for one turn.
    public var large: RevisionReader?
    /// Why nothing more comes.
    public var ending: Ending?
    /// It answers `WatchInput.progress`: all who were named there are told up to this revision.
    public var isCommon = false
}

extension WatchNews {
    public var changeBytes: Int { changes.reduce(0) { $0 + $1.size } }

    /// Tells one watcher that it has all its changes through `revision`.
    public init(progress revision: UInt64, of id: WatchID) { self.init(watchers: [id], revision: revision) }
}
