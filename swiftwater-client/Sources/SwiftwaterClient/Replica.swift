#if NIO
import SwiftwaterProtobuf
import Synchronization

/// The local copy behind a view. It lists a range, follows its changes, and lists it again when the watch cannot resume.
final class Replica<Content: Sendable>: Sendable {
    struct State {
        var entries: [Key: TypedEntry<Content>] = [:]
        var revision: Revision = 0
        var isCutOff = true
        /// The entries have all changes through this revision. Unlike `revision`, it also advances without changes.
        fileprivate var through: Revision = 0
        fileprivate var cluster = ClusterID()
        /// Counts the listings and the batches of changes.
        fileprivate var version = 0
        /// The last order of the entries, and the keys that have changed since. Nil once a merge would cost more than a sort.
        fileprivate var sorted: [TypedEntry<Content>]?
        fileprivate var changed: Set<Key> = []
        fileprivate var ending: (any Error)?
        fileprivate var waiters = Waiters()
    }

    private let range: KeyRange
    private let scope: Scope<Content>
    private let state = Mutex(State())

    init(of range: KeyRange, in scope: Scope<Content>) {
        self.range = range
        self.scope = scope
    }

    func read<Result: Sendable>(_ field: (State) -> Result) -> Result { state.withLock { field($0) } }

    var listing: TypedListing<Content> {
        state.withLock { state in
            let sorted = state.sorted.map { Self.merge($0, state) } ?? state.entries.values.sorted { $0.key < $1.key }
            state.sorted = sorted
            state.changed = []
            return TypedListing(entries: sorted, revision: state.revision, cluster: state.cluster)
        }
    }

    private static func merge(_ old: [TypedEntry<Content>], _ state: State) -> [TypedEntry<Content>] {
        guard !state.changed.isEmpty else { return old }
        var merged: [TypedEntry<Content>] = []
        merged.reserveCapacity(state.entries.count)
        var rest = old[...]
        for key in state.changed.sorted() {
            let before = rest.prefix { $0.key < key }
            merged += before
            rest = rest[before.endIndex...]
            if rest.first?.key == key { rest.removeFirst() }
            if let entry = state.entries[key] { merged.append(entry) }
        }
        return merged + rest
    }

    func list() async throws {
        let listing = try await scope.read(range)
        let entries = Dictionary(listing.entries.lazy.map { ($0.key, $0) }, uniquingKeysWith: { $1 })
        update { state in
            state.isCutOff = false
            // The watch can overtake the listing of a `sync`.
            guard state.cluster.conflicts(with: listing.cluster.value) || listing.revision > state.through else { return }
            state.entries = entries
            state.sorted = listing.entries
            state.changed = []
            state.revision = listing.revision
            state.through = listing.revision
            state.cluster = listing.cluster
            state.version += 1
        }
    }

    /// Runs until the task is cancelled. An operator may yet restore the right to read, so a view outlasts a refusal.
    func follow(outlastsRefusals: Bool) async {
        var needsListing = read { $0.version == 0 }
        var reported: SwiftwaterError?
        do {
            while true {
                do {
                    try await persisting(through: [.unavailable, .resourceExhausted, .outOfRange]) {
                        if exchange(&needsListing, with: true) { try await list() }
                        try await watch()
                    }
                } catch let error as SwiftwaterError where outlastsRefusals && error.code != .stopped {
                    update { $0.isCutOff = true }
                    if exchange(&reported, with: error) != error {
                        scope.transport.telemetry.warn("a view gets no changes", ["reason": "\(error)"])
                    }
                    try await pause(until: .now + .seconds(1))
                }
            }
        } catch {
            end(with: error)
        }
    }

    func end(with error: any Error) {
        update { state in
            state.ending = state.ending ?? error
            state.isCutOff = true
        }
    }

    private func watch() async throws {
        let start = read { WatchPosition(after: $0.through, in: $0.cluster) }
        try await scope.transport.watch(scope.namespace.absolute(range), from: start) {
            self.update { $0.isCutOff = true }
        } receive: { [self] changes, through in
            try update { state in
                // A `sync` may have listed a later revision, or another store.
                try state.cluster.confirm(start.cluster.value)
                apply(changes.drop { [known = state.through] in $0.revision <= known }, to: &state)
                state.through = max(state.through, through)
                state.isCutOff = false
            }
        }
    }

    private func apply(_ changes: ArraySlice<ProtoChange>, to state: inout State) {
        guard let last = changes.last else { return }
        for proto in changes {
            let change = TypedChange(proto, in: scope.namespace)
            state.entries[change.key] = change.entry
            if state.sorted != nil { state.changed.insert(change.key) }
        }
        if state.changed.count > state.entries.count { state.sorted = nil }
        state.revision = last.revision
        state.version += 1
    }

    func sync() async throws {
        let retry = scope.retry()
        let known = read { (through: $0.through, cluster: $0.cluster) }
        if let ending = read({ $0.ending }) { throw ending }
        let request = ProtoProgressRequest(try scope.namespace.absolute(range)) { $0.afterRevision = known.through }
        do {
            let progress = try await scope.transport.call(RPC.progress, request, retry)
            guard !known.cluster.conflicts(with: progress.clusterID) else { return try await list() }
            try await wait(until: retry.deadline) { $0.through >= progress.lastChange || $0.cluster.conflicts(with: progress.clusterID) }
        } catch let error as SwiftwaterError where error.code == .outOfRange {
            try await list()
        } catch is DeadlinePassed {
            throw SwiftwaterError(.unavailable, "the view did not catch up in time; call sync() again, or raise the timeout")
        }
    }

    /// Returns the source of a feed that has one element for each new state. The element is made only when the loop asks for it.
    func turns<Element>(_ make: @escaping @Sendable (Replica) -> Element) -> Feed<Element>.NextBatch {
        let seen = Atomic(0)
        return { [self] in
            try await wait(until: nil) { $0.version > seen.load(ordering: .relaxed) }
            seen.store(read { $0.version }, ordering: .relaxed)
            return [make(self)]
        }
    }

    private func wait(until deadline: Instant?, for condition: (State) -> Bool) async throws {
        while true {
            let moved: Promise<Void>? = try state.withLock { state in
                if condition(state) { return nil }
                if let ending = state.ending { throw ending }
                return state.waiters.add()
            }
            guard let moved else { return }
            defer { state.withLock { $0.waiters.remove(moved) } }
            try await moved.value(until: deadline)
        }
    }

    private func update(_ change: (inout State) throws -> Void) rethrows {
        try state.withLock { state in
            if state.ending == nil { try change(&state) }
            return state.waiters.takeAll()
        }.wake()
    }
}
#endif
