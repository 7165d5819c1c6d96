import Base
import Client
import Console
import GRPC
import Keyspace
import Wire

extension EtcdReturn {
    /// Makes etcd hold what the store does at one revision, whatever it held; and its revision no lower than the store's.
    func compare() async throws(ToolError) {
        mustCompare = false
        (page, hasMore, next, failure) = ([], true, Bytes([0]), nil)
        // This may take minutes, and the store would end a listing that is not read for so long.
        try await raise(to: try await present())
        let moment = try await ask("the store") { () throws(ClientError) in
            try await store.eachEntry(Wire.RangeRequest(.prefix(Bytes()), .values, at: closedAt, .linearizable)) { entries in
                await self.compare(entries)
            }
        }
        if let failure { throw failure }
        // The listing may have ended early, and the keys after it must not be deleted.
        guard !Task.isCancelled else { throw ToolError("interrupted before all keys were compared", code: .noAnswer) }
        // To the last key.
        (end, hasMore) = (Bytes([0]), true)
        while let theirs = try await their() { try await remove(theirs, before: nil) }
        try await flush()
        position = closedAt == 0 ? moment : closedAt
        try await raise(to: position)
    }

    private func compare(_ entries: [KeyEntry]) async -> Bool {
        do throws(ToolError) {
            if let last = entries.last { (end, hasMore) = (last.key.appending(Bytes([0])), true) }
            for entry in entries {
                while let theirs = try await their(), theirs.key < entry.key { try await remove(theirs, before: entry.key) }
                if let theirs = try await their(), theirs.key == entry.key {
                    page.removeFirst()
                    // With a lower revision in etcd, a compare-and-set on a value in between could succeed.
                    let isRecent = theirs.modified >= entry.modified || isFarBehind
                    if theirs.value == entry.value, theirs.lease == entry.lease, isRecent { continue }
                }
                try await add(KeyChange(key: entry.key, revision: entry.modified, now: entry))
            }
            return !Task.isCancelled
        } catch {
            failure = error
            return false
        }
    }

    /// Compares etcd with the store at a revision (0: the current one), and writes nothing. Nil if that revision is compacted.
    func surveyEtcd(against revision: UInt64) async throws(ToolError) -> EtcdSurvey? {
        survey = EtcdSurvey()
        page = []
        next = Bytes([0])
        do throws(ClientError) {
            try await store.eachEntry(Wire.RangeRequest(.prefix(Bytes()), .values, at: revision)) { await self.addToSurvey($0) }
        } catch {
            guard error.isCompacted else { throw ToolError(error, at: "the store") }
            return nil
        }
        if let failure { throw failure }
        end = Bytes([0])
        hasMore = true
        while try await their() != nil { survey.add(etcd: page.removeFirst(), store: nil) }
        return survey
    }

    private func addToSurvey(_ entries: [KeyEntry]) async -> Bool {
        guard let last = entries.last else { return true }
        end = last.key.appending(Bytes([0]))
        hasMore = true
        do throws(ToolError) {
            for entry in entries {
                while let theirs = try await their(), theirs.key < entry.key { survey.add(etcd: page.removeFirst(), store: nil) }
                survey.add(etcd: page.first?.key == entry.key ? page.removeFirst() : nil, store: entry)
            }
            return true
        } catch {
            failure = error
            return false
        }
    }

    /// The next key of etcd's that was not compared.
    private func their() async throws(ToolError) -> KeyEntry? {
        if page.isEmpty, hasMore {
            let found = try await ask("etcd", nextPage)
            (page, hasMore) = (found.entries[...], found.hasMore)
            next = hasMore ? page.last.map { $0.key.appending(Bytes([0])) } ?? end : end
        }
        return page.first
    }

    private func nextPage() async throws(ClientError) -> (entries: [KeyEntry], hasMore: Bool) {
        while true {
            do throws(ClientError) { return try await etcd.etcdPage(from: next, before: end, limit: pageKeys) } catch {
                guard pageKeys > 1, error.isTooLarge else { throw error }
                pageKeys /= 2
            }
        }
    }

    /// The store has no key from `theirs` up to `bound`. If more than this page may lie between them, one request deletes all.
    private func remove(_ theirs: KeyEntry, before bound: Bytes?) async throws(ToolError) {
        let gap = KeyRange.span(from: theirs.key, before: bound)
        if hasMore, let last = page.last, gap.contains(last.key) {
            try await flush(deleting: [gap])
            (page, hasMore, next) = ([], bound != nil, bound ?? next)
            return
        }
        page.removeFirst()
        try await add(KeyChange(key: theirs.key, revision: theirs.modified, now: nil))
    }

    /// Clients remember revisions of the store, and must never see a lower one: etcd gets as many as it lacks.
    func raise(to target: UInt64) async throws(ToolError) {
        guard revision < target, !isFarBehind else { return }
        guard target - revision <= Self.mostRaised else {
            isFarBehind = true
            writeErrors(
                "etcd is at revision \(revision), and the store at \(target): the gap is too large. Restart all clients that track revisions\n"
            )
            return
        }
        let change = KeyChange(key: claim.key, revision: 0, now: claim)
        while revision < target, !Task.isCancelled {
            try await together(0..<Int(target - revision)) { _ throws(ToolError) in
                try await ask("etcd") { () throws(ClientError) in try await self.write([change]) }
            }
        }
    }

    /// Some minutes' work.
    private static let mostRaised: UInt64 = 10_000_000
}

extension ClientError {
    /// Of a read at a revision that the other side has reached.
    var isCompacted: Bool { if case .rejected(let status) = kind { status.code == .outOfRange } else { false } }

    /// The answer was more than this client receives, or more than it decodes.
    var isTooLarge: Bool {
        switch kind {
        case .rejected(let status): status.code == .resourceExhausted
        case .badAnswer: true
        default: false
        }
    }
}

/// Asks one side, and tells which one it was when that fails.
func ask<T: Sendable>(
    _ side: String, isolation: isolated (any Actor)? = #isolation, _ question: () async throws(ClientError) -> T
) async throws(ToolError) -> T {
    do { return try await question() } catch { throw ToolError(error, at: side) }
}

extension ToolError {
    init(_ error: ClientError, at side: String) {
        let hint = error.isAuthRefusal ? "specify a user with the root role: --etcd-user for etcd, --user for the store" : nil
        self.init("\(side): \(error)", hint: hint, code: error.kind == .noAnswer && hint == nil ? .noAnswer : .clusterError)
    }
}

/// Runs `work` for 200 elements at a time. Throws the first failure, when the others that have begun are done.
func together<Element: Sendable>(
    _ elements: some RandomAccessCollection<Element>, isolation: isolated (any Actor)? = #isolation,
    _ work: @escaping @Sendable (Element) async throws(ToolError) -> Void
) async throws(ToolError) {
    let atOnce = 200
    for first in stride(from: 0, to: elements.count, by: atOnce) where !Task.isCancelled {
        let failure = await withTaskGroup(of: ToolError?.self) { group in
            for element in elements.dropFirst(first).prefix(atOnce) {
                group.addTask {
                    do throws(ToolError) { try await work(element) } catch { return error }
                    return nil
                }
            }
            var failure: ToolError?
            for await ended in group { failure = failure ?? ended }
            return failure
        }
        if let failure { throw failure }
    }
}
