import Base
import Keyspace
import Wire

/// A request without its `request_id` and its wait.
func json(_ operation: QueueOperation) -> [String: Any] {
    let queue = ["queue": json(operation.keys.name)]
    switch operation.action {
    case .put(let payload, let id, let delayMs):
        return merged(queue, ["payload": json(payload), "id": json(id), "delay_ms": json(delayMs)])
    case .cancel(let id), .retry(let id): return merged(queue, ["id": json(id)])
    case .take(let take):
        let lease = ["lease": json(take.lease.grantedID ?? 0), "ttl_ms": json(take.lease.newTTLMs ?? 0), "after": json(take.after)]
        return merged(
            queue, lease, ["most": Int(take.most), "attempts": Int(take.attempts), "limit": Int(take.limit), "only_repeat": take.most == 0])
    case .finish(let finish):
        let jobs = finish.results.map {
            merged(["name": json($0.job), "token": json($0.token)], $0.error.map { ["error": $0.utf8String!] })
        }
        return merged(
            queue, ["jobs": jobs, "attempts": Int(finish.attempts), "backoff_ms": json(finish.backoffMs), "keep_ms": json(finish.keepMs)])
    }
}

func json(_ result: QueueResult) -> [String: Any] {
    switch result {
    case .put(let id, let isDuplicate): ["id": json(id), "duplicate": isDuplicate]
    case .taken(let jobs): ["jobs": jobs.map(json(job:))]
    case .finished(let lost): ["lost": lost.map { json($0) }]
    case .cancelled(let wasFound): ["cancelled": wasFound]
    case .retried(let wasFound): ["retried": wasFound]
    }
}

private func json(job: Job) -> [String: Any] {
    [
        "name": json(job.name), "id": json(job.id), "payload": json(job.payload), "attempt": json(job.attempt), "token": json(job.token),
        "lease": json(job.lease), "error": job.errorText, "size": json(UInt64(job.size)),
    ]
}

private func json(counts: QueueCounts) -> [String: Any] {
    let numbers = ["waiting": counts.waiting, "running": counts.running, "delayed": counts.delayed, "dead": counts.dead]
    return merged(["queue": json(counts.queue)], numbers.mapValues { json(UInt64($0)) })
}

extension Random {
    /// One call that writes, and both listings.
    mutating func queue(_ codec: Wire.Codec) -> [Sample] {
        let (name, action, result) = call()
        let isTake = name == "TakeJobs"
        let request = Wire.QueueRequest(
            QueueOperation(key(), action), requestID: isTake ? nil : requestID(isClients: true), waitMs: isTake ? number() : 0)
        let fields = merged(json(request.operation), isTake ? ["wait_ms": json(request.waitMs)] : json(request.requestID))
        let revision = revision()
        let asked = Sample(name + "Request", codec.encode(request), fields) { bytes in
            switch action {
            case .put: try decoding(bytes, codec.decodePutJob) == request
            case .take: try decoding(bytes, codec.decodeTakeJobs) == request
            case .finish: try decoding(bytes, codec.decodeFinishJobs) == request
            case .cancel: try decoding(bytes, codec.decodeCancelJob) == request
            case .retry: try decoding(bytes, codec.decodeRetryJob) == request
            }
        }
        let answered = Sample(name + "Response", codec.encode(.queue(result), revision: revision), json(.queue(result), revision)) {
            bytes in
            try decoding(bytes) { span throws(Wire.DecodeFailure) in try codec.decodeResponse(to: .queue(request.operation), span) }
                == Outcome(revision: revision, result: .single(.queue(result)))
        }
        return [asked, answered] + jobListing(codec) + queueListing(codec)
    }

    private mutating func call() -> (String, QueueOperation.Action, QueueResult) {
        switch below(5) {
        case 0: return ("PutJob", .put(payload: data(), id: data(), delayMs: number()), .put(id: key(), isDuplicate: bool()))
        case 1:
            let lease: KeyLease = bool() ? .granted(id: max(1, number())) : .own(ttlMs: 1_000)
            let take = JobTake(lease, most: UInt32(below(3)), after: number(), attempts: UInt32(below(9)), limit: UInt32(below(9)))
            return ("TakeJobs", .take(take), .taken(jobs()))
        case 2:
            let results = (0..<below(3)).map { _ in JobResult(key(), token: number(), error: bool() ? nil : Bytes(utf8: text())) }
            let finish = JobFinish(results, attempts: UInt32(below(9)), backoffMs: number(), keepMs: number())
            return ("FinishJobs", .finish(finish), .finished(lost: results.map(\.job)))
        case 3: return ("CancelJob", .cancel(id: key()), .cancelled(bool()))
        default: return ("RetryJob", .retry(id: key()), .retried(bool()))
        }
    }

    private mutating func jobs() -> [Job] {
        (0..<below(3)).map { _ in
            var job = Job(name: bool() ? key() : "1-2-id", payload: data(), attempt: number())
            job.token = number()
            job.lease = number()
            job.error = Bytes(utf8: text())
            return job
        }
    }

    private mutating func counts() -> QueueCounts {
        var counts = QueueCounts(key())
        for field in [\QueueCounts.waiting, \.running, \.delayed, \.dead] { counts[keyPath: field] = below(1_000) }
        return counts
    }

    private mutating func jobListing(_ codec: Wire.Codec) -> [Sample] {
        let state = pick([nil] + JobListing.State.allCases)
        let listing = JobListing(key(), state: state, after: data(), limit: UInt32(below(9)), isPreview: bool())
        let page = JobPage(counts(), jobs: jobs(), next: data())
        let request: [String: Any] = [
            "queue": json(listing.keys.name), "state": state.map { "\($0)".uppercased() } ?? "NONE", "start_after": json(listing.after),
            "limit": Int(listing.limit), "preview": listing.isPreview,
        ]
        let response: [String: Any] = ["counts": json(counts: page.counts), "jobs": page.jobs.map(json(job:)), "next": json(page.next)]
        return [
            Sample("ShowQueueRequest", codec.encode(listing), request) { try decoding($0, codec.decodeJobListing) == listing },
            Sample("ShowQueueResponse", codec.encode(page), response) { try decoding($0, codec.decodeJobPage) == page },
        ]
    }

    private mutating func queueListing(_ codec: Wire.Codec) -> [Sample] {
        let prefix = data()
        let after = data()
        let page = QueuePage((0..<below(3)).map { _ in counts() }, next: data())
        let request = codec.encodeListQueues(under: prefix, after: after)
        return [
            Sample("ListQueuesRequest", request, ["prefix": json(prefix), "start_after": json(after)]) {
                try decoding($0, codec.decodeListQueues) == (prefix, after)
            },
            Sample("ListQueuesResponse", codec.encode(page), ["queues": page.queues.map(json(counts:)), "next": json(page.next)]) {
                try decoding($0, codec.decodeQueuePage) == page
            },
        ]
    }
}
