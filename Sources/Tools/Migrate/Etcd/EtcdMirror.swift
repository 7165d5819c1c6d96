import Base
import CLI
import Client
import Console
import EventLoop
import GRPC
import Keyspace
import Wire

/// Carries what changes in an etcd to a store that follows it. Where the store is, its revision tells: so nothing is noted elsewhere, and
/// several of these do no harm.
actor EtcdMirror {
    enum Goal { case catchUp, switchOver }
    /// Runs a `LeaseRelease` that knows these advertised addresses of etcd, in a process of its own. Returns the process id.
    typealias StartRelease = @Sendable ([Endpoint]) throws(ToolError) -> Int32

    let etcd: Client
    let store: Client
    let runner: Runner
    let startRelease: StartRelease
    let loss: LossGuard
    /// etcd's users, as they were last copied.
    var copied: (state: Wire.Etcd.AuthState, users: AuthTable)?
    /// The store's revision, as it last told.
    var position: UInt64 = 0
    /// The newest revision of etcd's that was heard of.
    var newest: UInt64 = 0
    /// Leases that the store has.
    var leases: Set<UInt64> = []
    /// Changes behind `position`; the last revision may not be whole.
    private var pending: [KeyChange] = []
    /// The store follows no longer: the switch-over has come.
    private(set) var isOver = false
    /// What keeps it from going on, and what it waits for.
    private var failure: ToolError?
    private var trouble = ""

    /// One entry of the log has no more changes, nor more bytes, unless one revision has.
    private static let batchChanges = 1_000
    private static let batchBytes = 1 << 20

    init(etcd: Client, store: Client, loss: LossGuard, runner: Runner, startRelease: @escaping StartRelease) {
        self.loss = loss
        (self.etcd, self.store, self.runner, self.startRelease) = (etcd, store, runner, startRelease)
    }

    func run(_ goal: Goal?) async -> Printed {
        do throws(ToolError) {
            try await begin()
            switch goal {
            case .switchOver: return try await switchOver()
            case .catchUp: try await follow(to: try await extent().revision)
            case nil:
                let reports = Task { await report() }
                let heartbeats = Task { await sendHeartbeats() }
                defer { for task in [reports, heartbeats] { task.cancel() } }
                try await follow(to: .max)
            }
            if isOver { return printed("the store no longer follows etcd and accepts client writes") }
            return printed("the store has caught up to revision \(position)")
        } catch {
            return error.printed
        }
    }

    /// For people, or as an object.
    func printed(_ text: String, _ more: [(String, any JSONValue)] = []) -> Printed {
        Printed(line: runner.style == .json ? JSONText.of([("revision", position)] + more).text : text)
    }

    /// Says now and then how far it is.
    private func report() async {
        var last: UInt64 = 0
        while !Task.isCancelled {
            if position != last {
                last = position
                let behind = max(newest, position) - position
                let text = behind == 0 ? "up to date" : "\(grouped(behind)) behind"
                guard runner.write(printed("revision \(position), \(text)", [("behind", behind)]).output) else { return }
            }
            try? await Task.sleep(nanoseconds: Self.reportPause.nanoseconds)
        }
    }

    private static let reportPause = Interval.seconds(5)

    /// While etcd is idle, empty batches show the store that it is up to date (`Replica.hasLostMirror`). `follow` reports any failure.
    private func sendHeartbeats() async {
        while !Task.isCancelled {
            if let revision = try? await etcd.etcdRevision(), revision == position {
                _ = try? await store.follow(MirrorBatch(after: revision))
            }
            try? await Task.sleep(nanoseconds: Self.heartbeatPause.nanoseconds)
        }
    }

    private static let heartbeatPause = Interval.seconds(2)

    /// Takes over all up to a revision of etcd's, or until the task is cancelled.
    func follow(to target: UInt64) async throws(ToolError) {
        var lastStep = Loop.now
        // etcd's time to cut a response into fragments is quadratic in its events, so it is asked to only when a response is too large.
        var inFragments = false
        while position < target, !isOver, !Task.isCancelled {
            let before = position
            pending = []
            do throws(ClientError) {
                // A watch reports an expired token in an event. This call renews it.
                if etcd.options.etcdLogin != nil { _ = try await etcd.etcdRevision() }
                try await etcd.etcdChanges(from: position + 1, inFragments: inFragments) { news in await self.take(news, target) }
            } catch {
                if error.isAuthRefusal { throw ToolError(error, at: "etcd") }
                if error.isTooLarge, !inFragments {
                    inFragments = true
                    continue
                }
                // An etcd in which nothing happens says nothing.
                if target != .max || newest > position || error.kind == .noAnswer { trouble = "etcd: \(error.brief)" }
            }
            if let failure { throw failure }
            if position > before {
                (lastStep, trouble, inFragments) = (Loop.now, "", false)
                continue
            }
            await lookWhetherOver()
            if !trouble.isEmpty {
                guard target == .max || Loop.now - lastStep < etcd.options.timeout else {
                    throw ToolError("replication stalled after revision \(position): \(trouble)", code: .noAnswer)
                }
                if Loop.now - lastStep > Self.reportPause {
                    writeErrors("waiting at revision \(position): \(trouble)\n")
                    lastStep = target == .max ? Loop.now : lastStep
                }
                trouble = ""
            }
            try? await Task.sleep(nanoseconds: Self.retryPause.nanoseconds)
        }
    }

    /// When etcd is silent, it may be since it was closed.
    private func lookWhetherOver() async {
        do throws(ClientError) { if try await !store.isClosedToWrites() { isOver = true } } catch { note(error) }
    }

    private static let retryPause = Interval.milliseconds(200)

    /// False when the watch is to end.
    private func take(_ all: [Wire.Etcd.News], _ target: UInt64) async -> Bool {
        let told = all.prefix { $0.ending == nil }
        for news in told {
            newest = max(newest, news.revision)
            pending += news.changes
        }
        // Together: etcd tells each revision by itself, and with one sync for each the store would fall behind.
        let open = told.last?.isFragment != false ? pending.last?.revision : nil
        guard await send(pending.prefix { $0.revision != open }) else { return false }
        pending.removeAll { $0.revision <= position }
        guard let end = all.dropFirst(told.count).first, let reason = end.ending else { return position < target }
        newest = max(newest, end.revision)
        if end.compacted > position + 1 { failure = forgotten(end.compacted) }
        let refusal = ClientError(.rejected(Status(.unknown, reason)))
        if refusal.isAuthRefusal, etcd.options.etcdLogin == nil { failure = ToolError(refusal, at: "etcd") }
        trouble = "etcd ended the watch: \(reason)"
        return false
    }

    private func forgotten(_ compacted: UInt64) -> ToolError {
        ToolError(
            "etcd no longer has the changes after revision \(position): it is compacted up to \(compacted)",
            hint: "recreate the store with swiftwater import --follow, then start the mirror immediately")
    }

    /// Whole revisions; false when the watch has to begin anew.
    private func send(_ changes: ArraySlice<KeyChange>) async -> Bool {
        var rest = changes
        while let first = rest.first, !Task.isCancelled {
            guard first.revision == position + 1 else {
                trouble = "etcd skipped the changes between revisions \(position) and \(first.revision)"
                return false
            }
            var batch: MirrorBatch
            do throws(ClientError) {
                batch = try await nextBatch(of: &rest)
                batch.leases = try await missingLeases(batch.changes)
                position = try await store.follow(batch)
            } catch {
                note(error)
                return false
            }
            // Another one of these may have been faster.
            guard position == batch.last else { return false }
            leases.remove(batch.revoked)
            leases.formUnion(batch.changes.compactMap { $0.now?.lease })
        }
        return !Task.isCancelled
    }

    /// Takes one large revision, or as many small ones as fit.
    private func nextBatch(of rest: inout ArraySlice<KeyChange>) async throws(ClientError) -> MirrorBatch {
        var (batch, bytes) = (MirrorBatch(after: position), 0)
        while case let revision = rest.firstRevision, !revision.isEmpty {
            bytes += revision.reduce(0) { $0 + $1.size }
            guard batch.changes.isEmpty || bytes <= Self.batchBytes && batch.changes.count + revision.count <= Self.batchChanges else {
                break
            }
            rest = rest[revision.endIndex...]
            if batch.changes.isEmpty, MirrorBatch.isWorthCondensing(revision), try await store.hasMirrorAdditions() {
                return try await MirrorBatch(after: position, condensing: revision, against: store)
            }
            batch.changes += revision
        }
        return batch
    }

    /// Leases that these changes are the first to name.
    private func missingLeases(_ changes: [KeyChange]) async throws(ClientError) -> [Lease] {
        var found: [Lease] = []
        for id in Set(changes.compactMap { $0.now?.lease }) where id != 0 && !leases.contains(id) {
            // One that has ended already gets a time to live from the store: its keys are about to go.
            let lease = try await etcd.etcdLease(id)
            if lease.ttlMs > 0 { found.append(lease) }
        }
        return found
    }

    private func note(_ error: ClientError) {
        switch error.kind {
        case .rejected(let status) where status.code == .failedPrecondition: isOver = true
        case .rejected(let status) where status.code == .invalidArgument:
            failure = ToolError("the store cannot apply the changes after revision \(position): \(status.message)")
        case .rejected where error.isOverQuota:
            failure = ToolError(
                "the store has reached its quota, and cannot follow etcd beyond revision \(position)",
                hint: "raise --memory or --quota on every member, then run this command again before etcd compacts that revision")
        case .rejected where error.isAuthRefusal: failure = ToolError(error, at: "the store")
        default: trouble = "the store: \(error.brief)"
        }
    }
}
