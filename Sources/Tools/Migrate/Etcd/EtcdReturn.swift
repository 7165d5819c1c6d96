import Base
import CLI
import Client
import Console
import EventLoop
import GRPC
import Keyspace
import Wire

/// The way back: makes an etcd equal to the store, and keeps it so until it takes the store's place. How far it is, is noted nowhere: each start
/// compares all keys.
///
/// Only the process that started last writes to etcd: each of its transactions compares `claim`. Otherwise one that lags would overwrite
/// what clients write after the switch-over.
actor EtcdReturn {
    let etcd: Client
    let store: Client
    let loss: LossGuard
    private let runner: Runner
    /// The store's revision that etcd has, and the revision that etcd is at with it.
    var position: UInt64 = 0
    var revision: UInt64 = 0
    /// When each lease is to be kept alive in etcd again.
    var leases: [UInt64: Instant] = [:]
    /// The leases of a store that is closed. It answers no question about a single one.
    var lastLeases: [UInt64: Lease]?
    /// A lease has ended in etcd alone, with keys that the store still has.
    var mustCompare = false
    /// It was said that etcd's revisions cannot reach the store's.
    var isFarBehind = false
    /// The last revision of a closed store, which serves linearizable reads only at a given revision. 0 while it is open.
    var closedAt: UInt64 = 0

    /// `review` puts the store's cluster ID into it.
    var claim = KeyEntry.newClaim(by: 0)
    /// Another process has claimed etcd.
    var isReplaced = false
    /// This process deletes its claim, so a missing claim means no replacement.
    private(set) var isReleasing = false

    // Of the comparison.
    var page: ArraySlice<KeyEntry> = []
    var hasMore = true
    /// Halved when a page is too large to be received.
    var pageKeys = 500
    /// What is looked at: from this key on, and before that one. etcd counts all between them for each page, so they stand close.
    var next = Bytes([0])
    var end = Bytes([0])
    var survey = EtcdSurvey()
    private var open: [KeyChange] = []
    private var openBytes = 0
    var failure: ToolError?

    /// etcd takes 128 operations and 1.5 MiB at a time unless it is told otherwise.
    private static let mostChanges = 120
    private static let mostBytes = 1 << 20
    private static let mostComparisons = 3

    init(etcd: Client, store: Client, loss: LossGuard, runner: Runner) {
        self.etcd = etcd
        self.store = store
        self.loss = loss
        self.runner = runner
    }

    /// Call `review` first.
    func run(_ goal: EtcdMirror.Goal?) async -> Printed {
        do throws(ToolError) {
            try await claimEtcd(for: goal)
            // From here on this process renews them in etcd, so they would stay held for ever.
            try await ask("the store") { () throws(ClientError) in try await store.releaseAllLeases() }
            try await takeOverLeases()
        } catch {
            return error.printed
        }
        // `keepOn` returns when another process has claimed etcd. When either task ends, the other is cancelled.
        let result = await withTaskGroup(of: Result<Printed, ToolError>?.self) { group in
            group.addTask {
                await self.keepOn()
                return nil
            }
            group.addTask { await self.outcome(of: goal) }
            var result: Result<Printed, ToolError>?
            for await ended in group {
                result = result ?? ended
                group.cancelAll()
            }
            return result
        }
        switch result {
        case .success(let printed) where goal != nil || !isReplaced: return printed
        case .failure(let failure) where !isReplaced: return failure.printed
        default: return goal == nil ? printed(Self.replaced.message) : Self.replaced.printed
        }
    }

    private func outcome(of goal: EtcdMirror.Goal?) async -> Result<Printed, ToolError> {
        do throws(ToolError) {
            try await compare()
            try await follow(to: goal == nil ? .max : try await present())
            if goal != nil { try await compareWhileNeeded() }
            if goal == .switchOver { return .success(try await switchOver()) }
            if goal == .catchUp { try await releaseEtcd() }
            return .success(printed("etcd has caught up to revision \(position)"))
        } catch {
            return .failure(error)
        }
    }

    /// A comparison is not complete when a lease ends in etcd while it runs.
    private func compareWhileNeeded() async throws(ToolError) {
        for _ in 0..<Self.mostComparisons where mustCompare { try await compare() }
        guard !mustCompare else { throw ToolError("leases expire in etcd faster than they can be renewed", code: .noAnswer) }
    }

    private func printed(_ text: String, _ more: [(String, any JSONValue)] = []) -> Printed {
        let members: [(String, any JSONValue)] = [("revision", position), ("etcd_revision", revision)]
        return Printed(line: runner.style == .json ? JSONText.of(members + more).text : text)
    }

    /// The store's revision.
    func present() async throws(ToolError) -> UInt64 {
        guard closedAt == 0 else { return closedAt }
        return try await ask("the store") { () throws(ClientError) in try await store.eachKey(limit: 1) { _ in false } }
    }

    private func switchOver() async throws(ToolError) -> Printed {
        let began = Loop.now
        let last = try await ask("the store") { () throws(ClientError) in try await store.follow(MirrorBatch(after: 0, begins: true)) }
        closedAt = last
        do throws(ToolError) {
            if let refusal = try await refusalForWaiters() {
                // A waiter has come since the review. No client has moved yet, so the store can open again.
                guard try await presentClaim() == claim.value else { throw Self.replaced }
                _ = try await ask("the store") { () throws(ClientError) in try await store.follow(MirrorBatch(after: last, end: last)) }
                return refusal.printed
            }
            try await noteLastLeases()
            try await follow(to: last)
            guard position == last else { throw ToolError("interrupted at revision \(position) of \(last)", code: .noAnswer) }
            try await handOverLeases()
            try await compareWhileNeeded()
            try await releaseEtcd()
        } catch {
            var failure = error
            failure.hint = "the store now refuses writes: run the command again, or reopen it with mirror --without-etcd --from-etcd"
            throw failure
        }
        let took = (Loop.now - began).milliseconds
        return printed(
            """
            switched over at revision \(position), which is revision \(revision) of etcd: the store refuses writes
            writes were unavailable for \(took) ms. Give all clients etcd's addresses, then stop the store
            """, [("milliseconds", took)])
    }
}

// The claim on etcd.
extension EtcdReturn {
    static let replaced = ToolError("stopping because another mirror writes to etcd now, or has switched over")

    private static let closed = ToolError(
        "the store refuses writes, so etcd may have newer data: nothing was changed",
        hint: "finish an interrupted switch-over with --switch-over. To overwrite etcd, open the store with mirror --without-etcd")

    /// A closed store without a claim in etcd has been switched over, and etcd holds the writes of clients.
    func requireOpenStore(for goal: EtcdMirror.Goal?) async throws(ToolError) {
        closedAt = 0
        guard try await isStoreClosed() else { return }
        let last = try await ask("the store") { () throws(ClientError) in try await store.follow(MirrorBatch(after: 0)) }
        // A store that follows this etcd has copied any claim that was left there.
        let copied = try await ask("the store") { () throws(ClientError) in try await store.entries(of: .key(claim.key), at: last) }
        guard goal == .switchOver, let present = try await presentClaim(), present != copied.entries.first?.value else { throw Self.closed }
        closedAt = last
    }

    private func claimEtcd(for goal: EtcdMirror.Goal?) async throws(ToolError) {
        try await requireOpenStore(for: goal)
        if closedAt != 0 { try await noteLastLeases() }
        let change = KeyChange(key: claim.key, revision: 0, now: claim)
        revision = try await ask("etcd") { () throws(ClientError) in try await etcd.changeEtcd([change], if: nil) } ?? 0
        if closedAt == 0, try await isStoreClosed() { throw Self.closed }
    }

    private func isStoreClosed() async throws(ToolError) -> Bool {
        try await ask("the store") { () throws(ClientError) in try await store.isClosedToWrites() }
    }

    func presentClaim() async throws(ToolError) -> Value? {
        try await ask("etcd") { () throws(ClientError) in try await etcd.etcdEntry(claim.key) }?.value
    }

    /// A repeat of the deletion finds no claim, so only a claim of another process counts as a failure.
    private func releaseEtcd() async throws(ToolError) {
        isReleasing = true
        let deletion = KeyChange(key: claim.key, revision: 0, now: nil)
        if let last = try await ask("etcd", { () throws(ClientError) in try await etcd.changeEtcd([deletion], if: claim) }) {
            revision = last
        } else if try await presentClaim() != nil {
            throw Self.replaced
        }
    }

    func write(_ changes: [KeyChange], deleting ranges: [KeyRange] = []) async throws(ClientError) {
        guard let written = try await etcd.changeEtcd(changes, deleting: ranges.flatMap(sparingClaim), if: claim) else {
            isReplaced = true
            throw ClientError(.cancelled(isCertain: true))
        }
        revision = max(revision, written)
    }

    private func sparingClaim(_ keys: KeyRange) -> [KeyRange] {
        guard keys.contains(claim.key) else { return [keys] }
        return [.span(from: keys.bounds.start, before: claim.key), .span(from: claim.key.appending([0]), before: keys.bounds.end)]
    }
}

// Following.
extension EtcdReturn {
    /// Brings what changes up to a revision of the store's.
    private func follow(to target: UInt64) async throws(ToolError) {
        while position < target, !Task.isCancelled {
            do throws(ClientError) {
                var changes = store.changes(of: .prefix(Bytes()), from: position + 1).makeAsyncIterator()
                while position < target, !mustCompare, let revisions = try await changes.nextRevisions() {
                    do throws(ToolError) { try await take(revisions) } catch { throw self.stop(error) }
                }
            } catch {
                if let failure { throw failure }
                // A comparison with a wiped store would delete etcd's keys.
                guard error.earliestRevision != nil, !error.isAnotherStore else { throw ToolError("the store: \(error)", code: .noAnswer) }
                mustCompare = true
            }
            if mustCompare { try await compare() }
        }
    }

    /// Whole revisions at a time.
    private func take(_ revisions: [KeyChange]) async throws(ToolError) {
        var (rest, taken) = (revisions[...], 0)
        while case let revision = rest.firstRevision, let number = revision.first?.revision {
            rest = rest[revision.endIndex...]
            // If the store cannot list the revision before any more, the keys go one by one.
            guard MirrorBatch.isWorthCondensing(revision),
                let batch = try? await MirrorBatch(after: number - 1, condensing: revision, against: store)
            else { continue }
            try await take(singly: revisions[taken..<revision.startIndex])
            try await take(batch)
            taken = revision.endIndex
        }
        try await take(singly: revisions[taken...])
    }

    /// A large deletion becomes one revision of etcd's, if one transaction there can hold its steps.
    private func take(_ batch: MirrorBatch) async throws(ToolError) {
        if batch.revoked != 0 {
            leases[batch.revoked] = nil
            try await revoke(batch.revoked)
        }
        for change in batch.changes { try await add(change) }
        var ranges = batch.deletions.map(\.keys)[...]
        repeat {
            let room = Self.mostChanges - open.count
            try await flush(deleting: Array(ranges.prefix(room)))
            ranges = ranges.dropFirst(room)
        } while !ranges.isEmpty
        position = batch.last
    }

    /// Nobody reads etcd yet, so of each key only the last change counts.
    private func take(singly revisions: ArraySlice<KeyChange>) async throws(ToolError) {
        var last: [Bytes: Int] = [:]
        for (place, change) in revisions.enumerated() { last[change.key] = place }
        for (place, change) in revisions.enumerated() where last[change.key] == place { try await add(change) }
        try await flush()
        position = revisions.last?.revision ?? position
        try await raise(to: position)
    }

    /// Keeps the reason beside a client's error.
    private func stop(_ failure: ToolError) -> ClientError {
        self.failure = failure
        return ClientError(.cancelled(isCertain: true))
    }

    /// Goes with others into one transaction.
    func add(_ change: KeyChange) async throws(ToolError) {
        guard change.key != claim.key else { return }
        if open.count >= Self.mostChanges || openBytes + change.size > Self.mostBytes { try await flush() }
        var change = change
        if let lease = change.now?.lease, lease != 0, leases[lease] == nil {
            let terms = try await terms(of: lease)
            // The lease has ended since. A closed store would never report the end of the key.
            if terms.ttlMs == 0 { change.now = nil } else { try await keep(terms) }
        }
        open.append(change)
        openBytes += change.size
    }

    func flush(deleting ranges: [KeyRange] = []) async throws(ToolError) {
        guard !open.isEmpty || !ranges.isEmpty else { return }
        let changes = open
        (open, openBytes) = ([], 0)
        // A key's new value must not get a revision that an older value had in the store: a stale compare-and-set would succeed.
        try await raise(to: changes.reduce(1) { max($0, $1.revision) } - 1)
        do throws(ClientError) {
            try await write(changes, deleting: ranges)
        } catch {
            guard case .rejected(let status) = error.kind, status.isEtcdError("requested lease not found") else {
                throw Self.failure(error, writing: changes)
            }
            // It has ended in etcd, and the store still has it.
            leases = [:]
            mustCompare = true
        }
    }

    private static func failure(_ error: ClientError, writing changes: [KeyChange]) -> ToolError {
        // Only a change that goes alone exceeds `mostBytes`.
        guard case .rejected = error.kind, let change = changes.first, change.size > mostBytes else {
            return ToolError(error, at: "etcd")
        }
        return ToolError(
            "etcd refuses the key \(change.key.brief), which has \(change.size) bytes with its value: \(error)",
            hint: "start etcd with a larger --max-request-bytes, or make the value smaller")
    }
}
