import Base
import EventLoop
import GRPC
import Keyspace
import Node
import Replica
import Wire

// etcd's KV service (proto/etcd/rpc.proto).
extension Member {
    func registerEtcdKV() {
        server.register(etcdWrite: "/etcdserverpb.KV/Put", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            ask(write: .write(try codec.decodeEtcdPut(message), session: 0, sequence: 0), by: call, for: .etcdWrite(call))
        }
        server.register(etcd: "/etcdserverpb.KV/Range", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeEtcdRange(message)
            read(.single(request.query.operation), request.freshness, for: call)
        }
        server.register(etcd: "/etcdserverpb.KV/RangeStream", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeEtcdRange(message)
            if let refusal = EtcdStatus.refusal(ofStream: request.query) { return call.fail(refusal) }
            find(request.query, request.freshness, for: call, asStream: true)
        }
        server.register(etcdWrite: "/etcdserverpb.KV/DeleteRange", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            write(try codec.decodeEtcdDeleteRange(message), for: call)
        }
        server.register(etcdWrite: "/etcdserverpb.KV/Txn", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeEtcdTransaction(message)
            let command = Command.transaction(request.transaction)
            if command.isReadOnly {
                read(command, request.isSerializable ? .local : .linearizable, for: call)
            } else {
                write(command, for: call)
            }
        }
        server.register(etcd: "/etcdserverpb.KV/Compact", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let revision = try codec.decodeEtcdCompaction(message)
            guard revision >= 0 else { return call.fail(EtcdStatus.compacted) }
            call.visit?.note(compactionTo: UInt64(revision))
            ask(.compact(to: UInt64(revision), isOnce: true), by: call, for: .etcdWrite(call))
        }
    }

    private func write(_ command: Command, for call: ServerCall) {
        ask(write: .write(command.encode(), session: 0, sequence: 0), command, by: call, for: .etcdWrite(call))
    }

    private func read(_ command: Command, _ freshness: Freshness, for call: ServerCall) {
        ask(reading: command, needed(freshness), by: call, for: .etcdRead(call, command, freshness))
    }

    /// A client finds what it has written or compacted at the same member, though the leader has applied it first.
    private func needed(_ freshness: Freshness) -> Freshness {
        let isBehind = node.replica.revision < toldRevision || node.replica.compactedRevision < toldCompaction
        return freshness == .local && isBehind ? .linearizable : freshness
    }

    func reply(toEtcd call: ServerCall, _ result: Answer.Result) {
        switch result.outcome {
        case .success(let outcome): reply(toEtcd: call, outcome)
        case .failure(let failure): call.fail(Status(etcd: failure))
        }
    }

    private func reply(toEtcd call: ServerCall, _ outcome: Outcome) {
        if case .failed(let failure) = outcome.result { return call.fail(Status(etcd: failure)) }
        let header = etcdHeader(revision: outcome.revision)
        toldRevision = max(toldRevision, outcome.revision)
        if case .compacted(let earliest) = outcome.result { toldCompaction = max(toldCompaction, earliest) }
        guard !call.isClosed else { return }
        guard !outcome.hasTooManyLists else { return call.fail(EtcdStatus.tooManyLists(wasWritten: outcome.hasWritten)) }
        // Encoding the result of a long entry would hold the loop.
        if outcome.size > Outcome.resultCeiling,
            loop.work({ Wire.Codec().encodeEtcd(outcome.result, header) }, then: { call.reply(etcd: $0) })
        {
            return
        }
        call.reply(etcd: codec.encodeEtcd(outcome.result, header))
    }

    /// Answers a read. As for our own clients, what one does not read yet is not kept for it, but looked up again.
    func reply(toEtcd call: ServerCall, _ command: Command, _ freshness: Freshness, _ result: Answer.Result) {
        guard !call.isClosed else { return }
        guard call.hasRoom(for: result) else { return call.whenRoom { [unowned self] in read(command, freshness, for: call) } }
        guard case .outcome(let outcome) = result else { return reply(toEtcd: call, result) }
        guard !outcome.hasTooManyLists else {
            guard case .single(.range(let query)) = command else { return call.fail(EtcdStatus.tooManyLists(wasWritten: false)) }
            return find(query, .local, for: call, asStream: false)
        }
        switch (command, outcome.result) {
        case (.single(.get(let key)), .single(.value(let value, let modified, let created, let version, let lease))):
            let header = etcdHeader(revision: outcome.revision)
            guard let value else { return call.reply(codec.encodeEtcdRange([], header)) }
            let entry = KeyEntry(key: key, value: value, created: created, modified: modified, version: version, lease: lease)
            call.reply(codec.encodeEtcdRange(entry, header))
        case (_, .single(.range(let page))):
            let header = etcdHeader(revision: outcome.revision)
            call.reply(codec.encodeEtcdRange(page.entries[...], count: page.count, hasMore: page.hasMore, header))
        case (.single(.range(let query)), .failed(let failure)) where failure.isTooMuch:
            // What this member has now is newer than what it was asked for.
            find(query, .local, for: call, asStream: false)
        case (.transaction, .failed(let failure)) where failure.isTooMuch: readLong(command, for: call)
        default: reply(toEtcd: call, outcome)
        }
    }

    /// Runs a read-only transaction on another thread. The caller's rights were checked by the attempt on the loop, so it starts over
    /// if rights have changed since.
    private func readLong(_ command: Command, for call: ServerCall) {
        let generation = node.replica.auth.generation
        scan(for: call, .signedIn, .local) { keyspace, header -> Result<Bytes?, Status>? in
            guard keyspace.auth.generation == generation else { return nil }
            let outcome = keyspace.readLong(command)
            if case .failed(let failure) = outcome.result { return .failure(Status(etcd: failure)) }
            guard !outcome.hasTooManyLists else { return .failure(EtcdStatus.tooManyLists(wasWritten: false)) }
            return .success(Wire.Codec().encodeEtcd(outcome.result, header))
        } then: { [self] result in
            switch result {
            case .failure(let failure): call.fail(Status(etcd: failure))
            case .success(nil): read(command, .local, for: call)
            case .success(.failure(let status)?): call.fail(status)
            case .success(.success(let message)?): call.reply(etcd: message)
            }
        }
    }

    /// Finds what takes more than a turn has time for, on a thread where nobody waits for it.
    private func find(_ query: RangeQuery, _ freshness: Freshness, for call: ServerCall, asStream: Bool) {
        scan(for: call, .read(query.keys), needed(freshness)) { keyspace, header in
            (FoundRange.search(keyspace, query), header)
        } then: { [self] result in
            switch result {
            case .failure(let failure): call.fail(Status(etcd: failure))
            case .success((.failure(let failure), _)): call.fail(Status(etcd: failure))
            case .success((.success(let found), let header)):
                unreadRanges.append(UnreadRange(call, size: found.size, written: node.replica.bytesWritten))
                if asStream { return EtcdRangeStream.begin(call, found, header, codec) }
                call.reply(EtcdRangeMessage(found, header, codec), holding: found.heldBytes)
            }
        }
    }
}

extension GRPCServer {
    /// In etcd, gRPC itself refuses a request that is far over the limit, with another code and text.
    fileprivate func register(
        etcdWrite path: String, of member: Member, _ handle: @escaping (ServerCall, RawSpan) throws(Wire.DecodeFailure) -> Void
    ) {
        let most = member.options.etcdLimits.requestBytes + MemberOptions.messageOverhead
        register(etcd: path, of: member) { call, message throws(Wire.DecodeFailure) in
            let size = message.byteCount
            do throws(Wire.DecodeFailure) { try handle(call, message) } catch {
                guard size > most else { throw error }
                call.fail(Status(.resourceExhausted, "grpc: received message larger than max (\(size) vs. \(most))"))
            }
        }
    }
}

extension ServerCall {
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
        case .pong, .set, .length, .appended, .keys: 0
        }
    }
}

extension EtcdStatus {
    /// RESOURCE_EXHAUSTED would tell a writer that nothing was applied.
    fileprivate static func tooManyLists(wasWritten: Bool) -> Status {
        let reason = "the answer has over \(Outcome.mostListBytes >> 20) MiB of lists: ask for fewer, or use the API of Swiftwater"
        return wasWritten ? Status(.unknown, "the write was applied, but \(reason)") : Status(.resourceExhausted, reason)
    }

    fileprivate static func refusal(ofStream query: RangeQuery) -> Status? {
        if query.order != nil { return Status(.unimplemented, "RangeStream does not support custom sort orders") }
        return query.isFiltered ? Status(.unimplemented, "RangeStream does not support revision filters") : nil
    }
}
