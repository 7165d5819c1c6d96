import Base
import Client
import Console
import Keyspace
import Synchronization
import Wire

/// Predicts whether an import would stop at the store's quota.
struct QuotaForecast {
    /// If every key is new.
    private var growth = 0
    private var keys: ClosedRange<Bytes>?

    mutating func add(_ record: ImportRecord) {
        growth += record.size + StoreSpace.bytesPerRecord
        keys = min(keys?.lowerBound ?? record.key, record.key)...max(keys?.upperBound ?? record.key, record.key)
    }

    /// Returns warnings. The store accepts the batch that fills it, and refuses the next one that grows it.
    func check(
        _ file: ImportFile, skipping skips: @escaping (ImportRecord) -> Bool, _ status: Wire.Status, _ client: Client
    ) throws(Failure) -> [String] {
        var space = StoreSpace(usedBytes: Int(clamping: status.storeBytes), quotaBytes: Int(clamping: status.quotaBytes))
        guard let keys, space.quotaBytes > 0, growth >= space.quotaBytes - space.usedBytes else { return [] }
        let quota = "its quota of \(ProgressBar.size(status.quotaBytes))"
        guard var sizes = Self.storedSizes(of: keys, client) else {
            return ["the store would reach \(quota) unless these keys replace existing ones, which could not be read"]
        }
        var batch = (count: 0, bytes: 0, growth: 0, location: "")
        func endBatch() throws(Failure) {
            if space.isFull, batch.growth > 0 {
                throw Failure("cannot import \(batch.location): the store would reach \(quota); delete keys, or raise --memory or --quota")
            }
            space.usedBytes += batch.growth
            batch = (0, 0, 0, "")
        }
        _ = try RecordReader.read(file) { (record) throws(Failure) in
            guard !skips(record) else { return }
            if BatchWriter.startsBatch(record, after: batch.count, bytes: batch.bytes) { try endBatch() }
            if batch.count == 0 { batch.location = record.location }
            let replaced = sizes.updateValue(record.size, forKey: record.key)
            batch.growth += replaced.map { record.size - $0 } ?? record.size + StoreSpace.bytesPerRecord
            batch.count += 1
            batch.bytes += record.size
        }
        try endBatch()
        return space.isFull ? ["the store would reach \(quota), and refuse further writes"] : []
    }

    private static func storedSizes(of keys: ClosedRange<Bytes>, _ client: Client) -> [Bytes: Int]? {
        blocking {
            let sizes = Mutex<[Bytes: Int]>([:])
            let range = KeyRange.span(from: keys.lowerBound, before: Bytes(keys.upperBound.array + [0]))
            let revision = try? await client.eachEntry(Wire.RangeRequest(range, .values, at: 0, .linearizable)) { entries in
                sizes.withLock { for entry in entries { $0[entry.key.compacted()] = entry.key.count + entry.value.size } }
                return true
            }
            return revision == nil ? nil : sizes.withLock { $0 }
        }
    }
}
