#if NIO
import Synchronization

extension Swiftwater {
    /// Runs `body` as a serializable transaction, and returns its result.
    ///
    /// `body` reads at one revision, and sees its own writes. They are committed together if nothing that it read has changed.
    /// Otherwise `body` runs again, so it should have no other effects. If it throws, nothing is written.
    ///
    /// When conflicts outlast ``Options/timeout``, this throws ``SwiftwaterError/Code/unavailable``. After
    /// ``SwiftwaterError/Code/outcomeUnknown``, `body` does not run again.
    ///
    /// - Parameters:
    ///   - fence: Usually ``Condition/held(_:)``. If it fails, this writes nothing and throws ``SwiftwaterError/Code/lost``.
    ///   - body: The reads and writes.
    @discardableResult
    public func atomically<Result>(fence: Condition? = nil, _ body: (TransactionScope) async throws -> Result) async throws -> Result {
        let deadline = Instant.now + options.timeout
        var longestPause = Duration.milliseconds(4)
        while true {
            let scope = TransactionScope(client: self)
            do {
                let result = try await body(scope)
                if try await commit(scope.end(), fence: fence) { return result }
            } catch {
                guard scope.end().hasLostRevision else { throw error }
            }
            guard .now < deadline else {
                let problem = "the transaction met conflicts or compaction for \(options.timeout), and wrote nothing"
                throw SwiftwaterError(.unavailable, "\(problem); read fewer keys, take a lock, or raise options.timeout")
            }
            try await Task.sleep(until: min(.now + longestPause * Double.random(in: 0...1), deadline))
            longestPause = min(longestPause * 2, .milliseconds(250))
        }
    }

    /// Returns false if the function has to run again.
    private func commit(_ record: TransactionScope.Record, fence: Condition?) async throws -> Bool {
        guard !record.hasLostRevision else { return false }
        let operations = record.writes.sorted { $0.key < $1.key }.map(\.value.operation)
        guard let fence else {
            // Reads of one revision are serializable without a commit.
            return operations.isEmpty ? true : try await transact(if: record.conditions, then: operations).succeeded
        }
        let outcome = try await transact(if: [fence], then: operations.isEmpty ? [] : [.transact(if: record.conditions, then: operations)])
        guard outcome.succeeded else {
            throw SwiftwaterError(.lost, "the transaction's fence failed, and nothing was written; acquire the lock again")
        }
        guard case .transacted(let inner) = outcome.results.first else { return operations.isEmpty }
        return inner.succeeded
    }
}

/// The reads and writes of one run of the function in ``Swiftwater/atomically(fence:_:)``.
public final class TransactionScope: Sendable {
    fileprivate struct Record {
        /// The last change of each key that was read; 0 for a missing key.
        var revisions: [Key: Revision] = [:]
        /// These notice keys that enter a range. Only `revisions` notices keys that leave it.
        var rangeConditions: Set<Condition> = []
        var writes: [Key: (value: Value?, operation: Transaction.Operation)] = [:]
        /// A read failed with OUT_OF_RANGE, whether or not the function passed that error on.
        var hasLostRevision = false
        var hasEnded = false

        var conditions: [Condition] { revisions.map { .revision(of: .key($0), .equals, $1) } + rangeConditions }
    }

    private let client: Swiftwater
    private let record = Mutex(Record())
    /// The first read sets it, while concurrent reads wait.
    private let revision = Cached<Revision>()

    fileprivate init(client: Swiftwater) { self.client = client }

    /// Returns the value of a key; nil for a missing key.
    public func get(_ key: Key) async throws -> Value? {
        if let write = try update({ $0.writes[key] }) { return write.value }
        let entry = try await read(.key(key)).entries.first
        try update { $0.revisions[key] = entry?.revision ?? 0 }
        return entry?.value
    }

    /// Returns the keys of a range in order, with their values. Each key counts toward the members' `--max-txn-ops` in the commit.
    public func range(_ range: KeyRange) async throws -> [(key: Key, value: Value)] {
        let writes = try update { $0.writes }
        let listing = try await read(range)
        try update { record in
            record.rangeConditions.insert(.revision(of: range, .isLessThan, listing.revision + 1))
            for entry in listing.entries { record.revisions[entry.key] = entry.revision }
        }
        var values = Dictionary(listing.entries.map { ($0.key, $0.value) }, uniquingKeysWith: { $1 })
        for (key, write) in writes where range.contains(key) { values[key] = write.value }
        return values.sorted { $0.key < $1.key }
    }

    /// Gives a key a value in the commit.
    public func set(_ key: Key, to value: Value, expires: Expiry = .never) throws {
        try update { $0.writes[key] = (value, .set(key, to: value, expires: expires)) }
    }

    /// Deletes a key in the commit.
    public func delete(_ key: Key) throws {
        try update { $0.writes[key] = (nil, .delete(.key(key))) }
    }

    fileprivate func end() -> Record {
        record.withLock { record in
            record.hasEnded = true
            return record
        }
    }

    private func update<Result: Sendable>(_ change: (inout Record) -> Result) throws -> Result {
        try record.withLock { record in
            guard !record.hasEnded else {
                throw SwiftwaterError(.failedPrecondition, "the transaction has ended; use it only inside the function of atomically")
            }
            return change(&record)
        }
    }

    private func read(_ range: KeyRange) async throws -> Listing {
        do {
            var first: Listing?
            let revision = try await revision.value(until: .now + client.options.timeout) {
                let listing = try await readNewest(range)
                first = listing
                return listing.revision
            }
            if let first { return first }
            return try await client.list(range, at: revision)
        } catch let error as SwiftwaterError where error.code == .outOfRange {
            record.withLock { $0.hasLostRevision = true }
            throw error
        }
    }

    /// Also returns the store's revision, which `Get` does not. A range is streamed, because a transaction's results have a size limit.
    private func readNewest(_ range: KeyRange) async throws -> Listing {
        guard case .key = range else { return try await client.list(range) }
        let outcome = try await client.transact(then: [.get(range)])
        guard case .got(let entries) = outcome.results.first else {
            throw SwiftwaterError(.incompatible, "the member sent no result for a read; upgrade the members to this library's version")
        }
        return Listing(entries: entries, revision: outcome.revision)
    }
}
#endif
