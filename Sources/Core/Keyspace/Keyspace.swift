import Base

/// The state machine (dissertation 3.5): keys in byte order, their values and revisions. What it holds depends on
/// the entries applied to it and on nothing else: no clock, no flag, no hash order.
///
/// It is `~Copyable`, since two of them would drift apart; `frozen()` gives a version that stays as it is.
public struct Keyspace: ~Copyable {
    private let inPlace = InPlace()
    var contents = KeyspaceContents()
    /// See `startDigest`; nil for a server.
    package internal(set) var digested: UInt64?
    /// What the last entry has done to keys; only with `digested`.
    package internal(set) var digestedChanges: [DigestedChange] = []

    public init() {}

    /// Only for reading: it shares the history's memory with the keyspace that was frozen.
    package init(viewing frozen: FrozenKeyspace) { contents = frozen.contents }

    /// How many entries have changed a key so far.
    public var revision: UInt64 { contents.revision }
    /// The last entry applied.
    public var appliedIndex: Index { contents.appliedIndex }
    /// How many keys there are.
    public var count: Int { contents.map.count }

    /// What the transactions applied so far have cost: each key that they listed counts 1, each operation `OperationResult.work`.
    /// For who shares the time between them and others.
    public var work: Int { contents.work }

    /// Bytes that writes have put into the map: a frozen version keeps at most so many alive that would be gone without it.
    public var bytesWritten: Int { contents.bytesWritten }

    /// The cluster's, as of the last entry applied.
    public var featureLevel: FeatureLevel { contents.featureLevel }

    /// It follows an etcd: its revisions are that one's, clients do not write, and no lease ends by itself.
    public var isMirror: Bool { contents.isMirror }

    /// No session or token ends before the log's time is beyond this. Nil when nothing depends on that time, as a lease's recorded
    /// end also does.
    public var nextExpiryMs: UInt64? {
        let tokens = contents.auth.tokens.nextExpiryMs
        if sessionCount > 0 { return min(contents.sessions.nextExpiry, tokens) }
        return tokens == .max && contents.leases.endCount == 0 ? nil : tokens
    }

    /// How many sessions are open.
    public var sessionCount: Int { contents.sessions.count }
    public func hasSession(_ id: UInt64) -> Bool { contents.sessions.place(of: id) != nil }

    /// What a session's request was answered when it was applied, an error when that is forgotten; nil when it was not applied yet.
    /// What a member says here no later entry changes, however far behind it is. O(log sessions).
    public func answer(to sequence: UInt64, in session: UInt64) -> Outcome? {
        switch contents.sessions.finding(for: sequence, in: session) {
        case .answered(let outcome): outcome
        case .failed(.sessionExpired): nil
        case .failed(let reason):
            Outcome(revision: revision, result: .failed(OperationFailure(operation: 0, reason: reason)))
        case .new: nil
        }
    }

    /// What `answer(to:in:)` costs, in the unit of `work`; 0 for a short answer.
    public func work(ofAnswerTo sequence: UInt64, in session: UInt64) -> Int { contents.sessions.work(ofFinding: sequence, in: session) }

    /// This version of the keyspace, in O(1): the tree is shared, and each node of it copied when the keyspace next
    /// changes it. Holding one for long costs the memory of what was changed since.
    public func frozen() -> FrozenKeyspace { FrozenKeyspace(contents: contents) }

    /// Answers a command that only reads, from one state. O(log n) for each key it asks for.
    public borrowing func read(_ command: Command) -> Outcome {
        var work = 0
        return read(command, work: &work)
    }

    /// The same; `work` grows by what it cost, in the unit of the keyspace's own.
    public borrowing func read(_ command: Command, work: inout Int) -> Outcome { contents.read(command, work: &work) }

    /// Answers one operation that only reads and is no transaction; fails only when there are too many keys for one answer.
    public borrowing func read(_ operation: Operation) throws(OperationFailure) -> OperationResult {
        try contents.read(operation)
    }

    /// What a key holds and the revision that last changed it; nil and 0 when it does not exist. O(log n).
    public borrowing func value(of key: Bytes) -> (value: Value?, revision: UInt64) { contents.value(of: key) }

    /// What `strlen` says of a key. O(log n).
    public borrowing func length(of key: Bytes) -> UInt64 { contents.map.record(for: key)?.length ?? 0 }

    /// What is known of a key, nil when it does not exist. O(log n).
    public borrowing func entry(for key: Bytes) -> KeyEntry? { contents.map.record(for: key).map { KeyEntry($0) } }

    /// The next slice of a scan, empty at its end; `scan` remembers where it stopped. Between slices the keyspace
    /// may change: each key that was there all the time is given exactly once. O(log n + keys).
    public borrowing func keys(_ scan: inout KeyScan, maxKeys: Int, maxBytes: Int) -> [Bytes] {
        var budget = Int.max
        return scan.nextKeys(in: contents, maxKeys: maxKeys, maxBytes: maxBytes, &budget)
    }
}
