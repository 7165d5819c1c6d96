public import Admission
public import Base
public import Keyspace

/// Names a watcher. The transport takes the numbers from `Slots`, so the lower halves of those in use are small and distinct.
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
        /// Without values, a change tells only its key, kind and revision.
        public var wantsValues = true

        public init(wantsBefore: Bool, only: KeyChange.Kind?, isWhole: Bool) {
            self.wantsBefore = wantsBefore
            self.only = only
            self.isWhole = isWhole
        }

        public func takes(_ change: KeyChange) -> Bool { only == nil || only == change.kind }

        /// Gives a change the values that this form wants. Returns the bytes that it rebuilt.
        func complete(_ change: inout KeyChange) -> Int {
            if wantsValues { return change.rebuild() }
            change.now.update { $0.value = .data(Bytes()) }
            change.before = nil
            return 0
        }
    }

    public init(_ keys: KeyRange, wantsBefore: Bool = false, only: KeyChange.Kind? = nil, isWhole: Bool = false) {
        self.init(keys, Form(wantsBefore: wantsBefore, only: only, isWhole: isWhole))
    }

    public init(_ keys: KeyRange, _ form: Form) {
        self.keys = keys
        self.form = form
    }
}

/// Who watches, and on what terms.
public struct WatchOptions: Sendable {
    public var caller: Caller
    /// Clients take turns at reading the history.
    public var client: Flow
    /// The same for all watches that a progress request speaks for; 0: none is made.
    public var stream: UInt64 = 0
    /// How often a quiet watcher is told its progress; nil: never.
    public var progressInterval: Interval?
    /// Whether it stays with a member that has lost its leader.
    public var outlivesLeader = false

    public init(by caller: Caller = .anonymous, client: Flow = .member) {
        self.caller = caller
        self.client = client
    }
}

public enum WatchInput: Sendable {
    /// `from`: the first revision whose changes are wanted.
    indirect case begin(WatchID, WatchRequest, from: UInt64, WatchOptions = WatchOptions())
    /// It cannot take more, and is told nothing until it is `ready` again.
    case busy(WatchID)
    case ready(WatchID)
    /// Its news from this revision on was dropped. After `resume` it is told that again.
    case pause(WatchID, from: UInt64)
    case resume(WatchID)
    /// Every watch needs this, also one whose news had an ending.
    case end(WatchID)
    /// How far are the watches of this one's stream? It is answered only if all are synced, with this revision or a later one.
    case progress(of: WatchID, through: UInt64)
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
    /// It answers `WatchInput.progress`: all watches of the stream are told up to this revision.
    public var isCommon = false
    /// See `WatchOptions.progressInterval`.
    public var isPeriodic = false
}

extension WatchNews {
    public var changeBytes: Int { changes.indices.reduce(0) { $0 + size(ofChange: $1) } }

    /// A span lends its element, which an array would copy.
    func size(ofChange place: Int) -> Int { changes.span[place].size }

    /// Tells one watcher that it has all its changes through `revision`.
    public init(progress revision: UInt64, of id: WatchID) { self.init(watchers: [id], revision: revision) }

    func told(to watchers: [WatchID]) -> WatchNews {
        var news = self
        news.watchers = watchers
        return news
    }
}
