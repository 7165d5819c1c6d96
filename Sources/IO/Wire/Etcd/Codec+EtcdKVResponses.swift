public import Base
import CProto
import CProtobufC
public import Keyspace

// What etcd's KV service answers.
extension Wire.Codec {
    /// The answer to Range without its keys.
    func encodeEtcdRangeHead(count: UInt64, hasMore: Bool, _ header: Wire.Etcd.Header) -> Bytes {
        pack(build([], count: count, hasMore: hasMore, build(header)))
    }

    /// The answer to a Range of one key.
    public func encodeEtcdRange(_ entry: KeyEntry, _ header: Wire.Etcd.Header) -> Bytes {
        withExtendedLifetime(entry) {
            let message = arena.make(etcdserverpb__range_response__init)
            message.pointee.header = build(header)
            message.pointee.kvs = arena.allocate(UnsafeMutablePointer<Mvccpb__KeyValue>?.self, count: 1)
            message.pointee.kvs[0] = buildEtcd(entry)
            (message.pointee.n_kvs, message.pointee.count) = (1, 1)
            return pack(message)
        }
    }

    /// One message of those that answer RangeStream.
    public func encodeEtcdRangeStream(
        _ entries: [KeyEntry], count: UInt64 = 0, hasMore: Bool = false, _ header: Wire.Etcd.Header? = nil
    ) -> Bytes {
        withExtendedLifetime(entries) {
            let message = arena.make(etcdserverpb__range_stream_response__init)
            message.pointee.range_response = build(entries, count: count, hasMore: hasMore, header.map { build($0) })
            return pack(message)
        }
    }

    private func build(
        _ entries: [KeyEntry], count: UInt64 = 0, hasMore: Bool = false, _ header: HeaderPointer? = nil
    ) -> UnsafeMutablePointer<Etcdserverpb__RangeResponse> {
        let message = arena.make(etcdserverpb__range_response__init)
        message.pointee.header = header
        (message.pointee.n_kvs, message.pointee.kvs) = build(entries.map { buildEtcd($0) })
        message.pointee.count = Int64(count)
        message.pointee.more = hasMore ? 1 : 0
        return message
    }

    /// The answer to a write, or to a transaction; nil for what is neither. `header` has the revision of the store after it.
    public func encodeEtcd(_ result: Outcome.Result, _ header: Wire.Etcd.Header) -> Bytes? {
        withExtendedLifetime(result) {
            switch result {
            case .single(.set): return pack(buildPut(nil, build(header)))
            case .single(.put(let before)): return pack(buildPut(before, build(header)))
            case .single(.rangeDeleted(let page)): return pack(buildDeletion(page, build(header)))
            case .transaction(let results, let succeeded):
                // Before its first change a transaction is at the revision before its own.
                var revision = header.revision - (results.contains(where: \.changesKeys) ? 1 : 0)
                return pack(buildTransaction(results, succeeded, build(header), &revision, last: header.revision))
            case .compacted:
                let message = arena.make(etcdserverpb__compaction_response__init)
                message.pointee.header = build(header)
                return pack(message)
            default: return nil
            }
        }
    }

    private typealias HeaderPointer = UnsafeMutablePointer<Etcdserverpb__ResponseHeader>

    /// Of a part of a transaction: it tells a revision and nothing more.
    private func buildHeader(revision: UInt64) -> HeaderPointer {
        let header = arena.make(etcdserverpb__response_header__init)
        header.pointee.revision = Int64(revision)
        return header
    }

    private func buildPut(_ before: KeyEntry?, _ header: HeaderPointer) -> UnsafeMutablePointer<Etcdserverpb__PutResponse> {
        let message = arena.make(etcdserverpb__put_response__init)
        message.pointee.header = header
        message.pointee.prev_kv = before.map { buildEtcd($0) }
        return message
    }

    private func buildDeletion(_ page: KeyPage, _ header: HeaderPointer) -> UnsafeMutablePointer<Etcdserverpb__DeleteRangeResponse> {
        let message = arena.make(etcdserverpb__delete_range_response__init)
        message.pointee.header = header
        message.pointee.deleted = Int64(page.count)
        (message.pointee.n_prev_kvs, message.pointee.prev_kvs) = build(page.entries.map { buildEtcd($0) })
        return message
    }

    /// `revision`: what a read sees at this place. From the first change on that is the transaction's own, `last`.
    private func buildTransaction(
        _ results: [OperationResult], _ succeeded: Bool, _ header: HeaderPointer, _ revision: inout UInt64, last: UInt64
    ) -> UnsafeMutablePointer<Etcdserverpb__TxnResponse> {
        let message = arena.make(etcdserverpb__txn_response__init)
        message.pointee.header = header
        message.pointee.succeeded = succeeded ? 1 : 0
        let parts = results.map { buildPart($0, &revision, last: last) }
        (message.pointee.n_responses, message.pointee.responses) = build(parts)
        return message
    }

    private func buildPart(
        _ result: OperationResult, _ revision: inout UInt64, last: UInt64
    ) -> UnsafeMutablePointer<Etcdserverpb__ResponseOp>? {
        let part = arena.make(etcdserverpb__response_op__init)
        if case .transaction(let results, let succeeded) = result {
            part.pointee.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN
            part.pointee.response_txn = buildTransaction(results, succeeded, buildHeader(revision: 0), &revision, last: last)
            return part
        }
        if result.changesKeys { revision = last }
        let header = buildHeader(revision: revision)
        switch result {
        case .range(let page):
            part.pointee.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE
            part.pointee.response_range = build(page.entries, count: page.count, hasMore: page.hasMore, header)
        case .rangeDeleted(let page):
            part.pointee.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE
            part.pointee.response_delete_range = buildDeletion(page, header)
        case .put(let before):
            part.pointee.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT
            part.pointee.response_put = buildPut(before, header)
        default:
            part.pointee.response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT
            part.pointee.response_put = buildPut(nil, header)
        }
        return part
    }
}
