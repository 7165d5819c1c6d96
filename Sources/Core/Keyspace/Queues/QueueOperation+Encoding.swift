import Base

// An operation is the queue's name, a byte of action, and the action's fields. A result is that byte and its fields.

private enum Code {
    static let put: UInt8 = 1
    static let take: UInt8 = 2
    static let finish: UInt8 = 3
    static let cancel: UInt8 = 4
    static let retry: UInt8 = 5
}

extension QueueOperation {
    var encodedSizeBound: Int {
        let variable =
            switch action {
            case .put(let payload, let id, _): payload.count + id.count
            case .take: 0
            case .finish(let finish): finish.results.reduce(0) { $0 + 31 + $1.job.count + ($1.error?.count ?? 0) }
            case .cancel(let id), .retry(let id): id.count
            }
        return 64 + keys.name.count + variable
    }

    func encode(into writer: inout ByteWriter) {
        writer.writeCounted(keys.name)
        switch action {
        case .put(let payload, let id, let delayMs):
            writer.write(Code.put)
            writer.writeCounted(payload)
            writer.writeCounted(id)
            writer.writeVarint(delayMs)
        case .take(let take):
            writer.write(Code.take)
            writer.write(flag: take.lease.grantedID != nil)
            writer.writeVarint(take.lease.grantedID ?? take.lease.newTTLMs ?? 0)
            for number in [UInt64(take.most), take.after, UInt64(take.attempts), UInt64(take.limit)] { writer.writeVarint(number) }
        case .finish(let finish):
            writer.write(Code.finish)
            writer.writeVarint(UInt64(finish.results.count))
            for result in finish.results {
                writer.writeCounted(result.job)
                writer.writeVarint(result.token)
                writer.write(flag: result.error != nil)
                if let error = result.error { writer.writeCounted(error) }
            }
            for number in [UInt64(finish.attempts), finish.backoffMs, finish.keepMs] { writer.writeVarint(number) }
        case .cancel(let id):
            writer.write(Code.cancel)
            writer.writeCounted(id)
        case .retry(let id):
            writer.write(Code.retry)
            writer.writeCounted(id)
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        keys = QueueKeys(try fields.counted())
        switch try fields.byte() {
        case Code.put: action = try .put(payload: fields.counted(), id: fields.counted(), delayMs: fields.number())
        case Code.take:
            let lease: KeyLease = try fields.flag() ? .granted(id: fields.number()) : .own(ttlMs: fields.timeToLive())
            action = try .take(
                JobTake(lease, most: fields.count(), after: fields.number(), attempts: fields.count(), limit: fields.count()))
        case Code.finish:
            let results = try fields.list { (fields) throws(Command.Failure) in
                try JobResult(fields.counted(), token: fields.number(), error: fields.flag() ? fields.counted() : nil)
            }
            action = try .finish(JobFinish(results, attempts: fields.count(), backoffMs: fields.number(), keepMs: fields.number()))
        case Code.cancel: action = .cancel(id: try fields.counted())
        case Code.retry: action = .retry(id: try fields.counted())
        case let code: throw .unknownOperation(code)
        }
    }
}

extension QueueResult {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .put(let id, let isDuplicate):
            writer.write(Code.put)
            writer.writeCounted(id)
            writer.write(flag: isDuplicate)
        case .taken(let jobs):
            writer.write(Code.take)
            writer.writeVarint(UInt64(jobs.count))
            for job in jobs {
                writer.writeCounted(job.name)
                writer.writeCounted(job.payload)
                for number in [job.attempt, job.token, job.lease] { writer.writeVarint(number) }
            }
        case .finished(let lost):
            writer.write(Code.finish)
            writer.writeVarint(UInt64(lost.count))
            for name in lost { writer.writeCounted(name) }
        case .cancelled(let wasFound):
            writer.write(Code.cancel)
            writer.write(flag: wasFound)
        case .retried(let wasFound):
            writer.write(Code.retry)
            writer.write(flag: wasFound)
        }
    }

    init(from fields: inout FieldReader) throws(Command.Failure) {
        switch try fields.byte() {
        case Code.put: self = try .put(id: fields.counted(), isDuplicate: fields.flag())
        case Code.take:
            let jobs = try fields.list { (fields) throws(Command.Failure) in
                var job = try Job(name: fields.counted(), payload: fields.counted(), attempt: fields.number())
                job.token = try fields.number()
                job.lease = try fields.number()
                return job
            }
            self = .taken(jobs)
        case Code.finish: self = .finished(lost: try fields.list { (fields) throws(Command.Failure) in try fields.counted() })
        case Code.cancel: self = .cancelled(try fields.flag())
        case Code.retry: self = .retried(try fields.flag())
        case let code: throw .unknownOperation(code)
        }
    }
}

extension ByteWriter {
    fileprivate mutating func write(flag: Bool) { write(UInt8(flag ? 1 : 0)) }
}

extension FieldReader {
    fileprivate mutating func flag() throws(Command.Failure) -> Bool { try flags(below: 2) == 1 }
    fileprivate mutating func count() throws(Command.Failure) -> UInt32 { UInt32(clamping: try number()) }
}
