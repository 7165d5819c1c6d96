import Base
import Client
import Console
import GRPC
import Keyspace
import Synchronization

/// Writes records in pipelined transactions, and tracks which of them were applied.
final class BatchWriter {
    /// Stops new transactions. Those in flight are not cancelled, so their outcome stays known.
    final class Interruption: Sendable {
        private let flag = Atomic(false)
        var isRequested: Bool { flag.load(ordering: .relaxed) }
        func request() { flag.store(true, ordering: .relaxed) }
    }

    private struct Outcome: Sendable {
        var written: ArraySlice<ImportRecord>
        /// The records of the transaction that failed.
        var failed: ArraySlice<ImportRecord> = []
        var error: ClientError?
    }

    private static let batchRecords = 1_000
    private static let batchBytes = 512 << 10
    private static let maxInFlight = 4

    private let client: Client
    private let isDryRun: Bool
    let interruption = Interruption()
    private var batch: [ImportRecord] = []
    private var bytes = 0
    private var inFlight: [(keys: Set<Bytes>, bytes: Int, outcome: Task<Outcome, Never>)] = []
    private var hasGap = true

    private(set) var count = 0
    /// Record numbers. A range also spans the records that the caller skipped.
    private(set) var written: [ClosedRange<Int>] = []
    private(set) var unknown: [ClosedRange<Int>] = []
    /// The first failure in file order. No batch is started after it is seen.
    private(set) var failure: ToolError?

    /// A dry run puts the writes in a branch that never runs, where the cluster still checks them.
    init(_ client: Client, isDryRun: Bool = false) { (self.client, self.isDryRun) = (client, isDryRun) }

    static func startsBatch(_ record: ImportRecord, after count: Int, bytes: Int) -> Bool {
        count == batchRecords || bytes + record.size > batchBytes
    }

    func add(_ record: ImportRecord) throws(ToolError) {
        if Self.startsBatch(record, after: batch.count, bytes: bytes) { try flush() }
        batch.append(record)
        bytes += record.size
    }

    func flush() throws(ToolError) {
        guard !batch.isEmpty else { return }
        let keys = Set(batch.map(\.key))
        // Concurrent transactions may be applied in any order, and the last record for a key must win.
        while inFlight.count == Self.maxInFlight
            || inFlight.contains(where: { $0.bytes > Self.batchBytes || !$0.keys.isDisjoint(with: keys) })
        {
            awaitOldest()
        }
        if let failure { throw failure }
        let task = Task.detached { [batch, client, interruption, isDryRun] in
            await BatchWriter.write(batch, to: client, interruption, isDryRun: isDryRun)
        }
        inFlight.append((keys, bytes, task))
        (batch, bytes) = ([], 0)
    }

    /// Waits for every batch that has been started.
    func drain() {
        while !inFlight.isEmpty { awaitOldest() }
    }

    private func awaitOldest() {
        let task = inFlight.removeFirst().outcome
        let outcome = blocking { await task.value }
        count += outcome.written.count
        if let first = outcome.written.first, let last = outcome.written.last {
            let start = hasGap ? first.number : written.removeLast().lowerBound
            written.append(start...last.number)
        }
        hasGap = outcome.error != nil
        guard let error = outcome.error, let first = outcome.failed.first, let last = outcome.failed.last else { return }
        switch error.kind {
        case .outcomeUnknown, .badAnswer: unknown.append(first.number...last.number)
        default: break
        }
        failure = failure ?? ToolError(error, writing: first)
    }

    /// Members do not publish their limits, so a rejected transaction is halved until it fits or a single record is at fault.
    private static func write(_ records: [ImportRecord], to client: Client, _ interruption: Interruption, isDryRun: Bool) async -> Outcome {
        var (done, width) = (0, records.count)
        while done < records.count {
            let part = records[done...].prefix(width)
            let operations = part.map(\.operation)
            do throws(ClientError) {
                if interruption.isRequested { throw ClientError(.cancelled(isCertain: true)) }
                let transaction = isDryRun ? Transaction([.ping], otherwise: operations) : Transaction(if: [], operations)
                _ = try await client.perform(part.count == 1 && !isDryRun ? operations[0] : .transact(transaction))
                done += part.count
            } catch {
                if error.isRateLimit {
                    await sleep(.milliseconds(250))
                    continue
                }
                guard case .rejected = error.kind, part.count > 1 else {
                    return Outcome(written: records[..<done], failed: part, error: error)
                }
                width = (part.count + 1) / 2
            }
        }
        return Outcome(written: records[...])
    }
}

extension ToolError {
    init(_ error: ClientError, writing record: ImportRecord) {
        // Other batches may have been applied, so the message must not claim that nothing changed.
        var error = error
        error.isWrite = false
        switch error.kind {
        case .cancelled: self.init("import interrupted", code: .noAnswer)
        case .noAnswer, .outcomeUnknown: self.init("import stopped at \(record.location): \(error)", code: .noAnswer)
        default: self.init("cannot import \(record.location): \(error)")
        }
    }
}
