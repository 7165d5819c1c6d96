import Base
import GRPC
import Keyspace
import Server
import Wire

/// etcd's KV service (proto/etcd/rpc.proto).
final class EtcdKV {
    private let store: Store
    private let codec: Wire.Codec
    private var ownWrites = OwnWrites()

    init(_ store: Store) { (self.store, codec) = (store, store.codec) }

    func register(on services: EtcdServices) {
        services.unary("/etcdserverpb.KV/Put") { [self] call, message throws(Wire.DecodeFailure) in
            guard let put = try decode(message, of: call, codec.decodeEtcdPut) else { return }
            store.write(call, encoded: put) { self.reply(to: call, $0) }
        }
        services.unary("/etcdserverpb.KV/Range") { [self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeEtcdRange(message)
            read(.single(request.query.operation), request.freshness, for: call)
        }
        services.unary("/etcdserverpb.KV/RangeStream", isStream: true) { [self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeEtcdRange(message)
            if let refusal = EtcdStatus.refusal(ofStream: request.query) { return call.fail(refusal) }
            store.list(call, request.query, needed(request.freshness), isOneMessage: false, each: call.stream)
        }
        services.unary("/etcdserverpb.KV/DeleteRange") { [self] call, message throws(Wire.DecodeFailure) in
            guard let command = try decode(message, of: call, codec.decodeEtcdDeleteRange) else { return }
            store.write(call, command) { self.reply(to: call, $0) }
        }
        services.unary("/etcdserverpb.KV/Txn") { [self] call, message throws(Wire.DecodeFailure) in
            guard let request = try decode(message, of: call, codec.decodeEtcdTransaction) else { return }
            let command = Command.transaction(request.transaction)
            guard command.isReadOnly else { return store.write(call, command) { self.reply(to: call, $0) } }
            read(command, request.isSerializable ? .local : .linearizable, for: call)
        }
        services.unary("/etcdserverpb.KV/Compact") { [self] call, message throws(Wire.DecodeFailure) in
            guard let revision = UInt64(exactly: try codec.decodeEtcdCompaction(message)) else { return call.fail(EtcdStatus.compacted) }
            store.compact(call, to: revision, isOnce: true) { [self] revision, compacted in
                call.reply(codec.encodeEtcd(tell(call, of: revision, compacted: compacted)))
            }
        }
    }

    /// In etcd, gRPC itself refuses a write that is far over the limit, with another code and text. Nil after that refusal.
    private func decode<Write>(
        _ message: RawSpan, of call: Call, _ decode: (RawSpan) throws(Wire.DecodeFailure) -> Write
    ) throws(Wire.DecodeFailure) -> Write? {
        do { return try decode(message) } catch {
            let most = store.options.etcdMessageBytes
            guard message.byteCount > most else { throw error }
            call.fail(EtcdStatus.messageTooLarge(message.byteCount, limit: most))
            return nil
        }
    }

    /// The header of a write's response.
    func tell(_ call: Call, of revision: UInt64, compacted: UInt64 = 0) -> Wire.Etcd.Header {
        ownWrites.note(revision: revision, compacted: compacted)
        return call.header(revision)
    }

    private func needed(_ freshness: Freshness) -> Freshness {
        ownWrites.freshness(for: freshness, revision: store.revision, compacted: store.compactedRevision)
    }

    private func reply(to call: Call, _ outcome: Outcome) {
        let header = tell(call, of: outcome.revision)
        guard !outcome.hasTooManyLists else { return call.fail(EtcdStatus.tooManyLists(wasWritten: outcome.hasWritten)) }
        guard outcome.size > Outcome.resultCeiling else { return call.reply(etcd: codec.encodeEtcd(outcome.result, header)) }
        // Encoding the result of a long entry would hold the loop.
        call.work(hasWritten: true, { Wire.Codec().encodeEtcd(outcome.result, header) }, then: call.reply(etcd:))
    }

    private func read(_ command: Command, _ freshness: Freshness, for call: Call) {
        store.read(call, command, needed(freshness), mayBeLong: true) { [self] outcome, _ in
            let header = call.header(outcome.revision)
            switch (command, outcome.result) {
            case (.single(.get(let key)), .single(.value(let value, let modified, let created, let version, let lease)))
            where value?.kind != .list || !outcome.hasTooManyLists:
                guard let value else { return call.reply(codec.encodeEtcdRange([], header)) }
                let entry = KeyEntry(key: key, value: value, created: created, modified: modified, version: version, lease: lease)
                call.reply(codec.encodeEtcdRange(entry, header))
            case (.single(.range(let query)), .single(.range(let page))) where query.content == .values && outcome.isWorthStreaming:
                let found = FoundRange(page: page, revision: outcome.revision)
                call.reply(EtcdRangeMessage(found, header, codec), holding: found.heldBytes + found.size)
            case (_, .single(.range(let page))) where !outcome.hasTooManyLists:
                call.reply(codec.encodeEtcdRange(page.entries[...], count: page.count, hasMore: page.hasMore, header))
            case (.single(.range(let query)), _):
                // What this member has now is newer than what it was asked for.
                store.list(call, query, needed(.local), isOneMessage: true, each: call.sendPart)
            case (.transaction, .failed): readLong(command, for: call)
            case (_, .failed(let failure)): call.fail(failure)
            default: reply(to: call, outcome)
            }
        }
    }

    private func readLong(_ command: Command, for call: Call) {
        store.readLong(call, command) { [header = call.header] outcome throws(Status) -> Bytes? in
            if case .failed(let failure) = outcome.result { throw Status(etcd: failure) }
            guard !outcome.hasTooManyLists else { throw EtcdStatus.tooManyLists(wasWritten: false) }
            return Wire.Codec().encodeEtcd(outcome.result, header.at(outcome.revision))
        } then: { [self] message in
            if let message { call.reply(etcd: message) } else { read(command, .local, for: call) }
        }
    }
}

extension Call {
    /// Nil: the outcome answered another kind of request.
    fileprivate func reply(etcd message: Bytes?) { if let message { reply(message) } else { fail(Status(etcd: .otherRequest)) } }
}

extension Wire.Etcd.RangeRequest {
    fileprivate var freshness: Freshness { isSerializable ? .local : .linearizable }
}

extension RangeQuery {
    /// One key as it is goes the way of our own Get.
    fileprivate var operation: Operation {
        guard let key = keys.only, revision == 0, content == .values, order == nil, !isFiltered else { return .range(self) }
        return .get(key: key)
    }
}

extension Outcome {
    /// The loop writes lists as JSON in one piece, up to six times their size: this many bytes take a tenth of a second.
    fileprivate static let mostListBytes = 4 << 20

    fileprivate var hasTooManyLists: Bool { operationResult?.listBytes ?? 0 > Self.mostListBytes }
    /// Measuring a list takes as long as encoding it.
    fileprivate var isWorthStreaming: Bool { size > 4 * EtcdRangeMessage.pieceBytes && operationResult?.listBytes == 0 }
    fileprivate var hasWritten: Bool { operationResult?.changesKeys == true }

    private var operationResult: OperationResult? {
        switch result {
        case .single(let result): result
        case .transaction(let results, let succeeded): .transaction(results, succeeded: succeeded)
        case .none, .session, .compacted, .lease, .failed: nil
        }
    }
}

extension OperationResult {
    /// A sixth of the most that its lists can take as JSON.
    fileprivate var listBytes: Int {
        func bytes(_ value: Value?) -> Int { if let value, value.kind == .list { value.mostAnswerBytes / 6 } else { 0 } }
        return switch self {
        case .value(let value, _, _, _, _), .deleted(let value): bytes(value)
        case .put(let before): bytes(before?.value)
        case .range(let page), .rangeDeleted(let page): page.entries.reduce(0) { $0 + bytes($1.value) }
        case .transaction(let results, _): results.reduce(0) { $0 + $1.listBytes }
        case .pong, .set, .length, .appended, .incremented, .keys, .queue: 0
        }
    }
}

extension EtcdStatus {
    /// RESOURCE_EXHAUSTED would tell a writer that nothing was applied.
    fileprivate static func tooManyLists(wasWritten: Bool) -> Status {
        let reason = "the response has over \(Outcome.mostListBytes >> 20) MiB of lists: request fewer keys, or use the native API"
        return wasWritten ? Status(.unknown, "the write was applied, but \(reason)") : Status(.resourceExhausted, reason)
    }

    fileprivate static func refusal(ofStream query: RangeQuery) -> Status? {
        if query.order != nil { return Status(.unimplemented, "RangeStream does not support custom sort orders") }
        return query.isFiltered ? Status(.unimplemented, "RangeStream does not support revision filters") : nil
    }
}
