public import Base
import CProto
import CProtobufC
public import Keyspace

// As a member writes them.
extension Wire.Codec {
    /// Take and Retry are no steps. Their messages use the place that all results share, and the element names no case.
    func element(of result: QueueResult, _ revision: UInt64) -> UnsafeMutablePointer<Swiftwater__V1__OperationResult> {
        let element = arena.make(swiftwater__v1__operation_result__init)
        switch result {
        case .put(let id, let isDuplicate):
            let message = arena.make(swiftwater__v1__put_job_response__init)
            message.pointee.id = ProtobufCBinaryData(borrowing: id)
            message.pointee.duplicate = isDuplicate ? 1 : 0
            message.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_PUT_JOB
            element.pointee.put_job = message
        case .finished(let lost):
            let message = arena.make(swiftwater__v1__finish_jobs_response__init)
            (message.pointee.n_lost, message.pointee.lost) = build(lost.map { ProtobufCBinaryData(borrowing: $0) })
            message.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_FINISH_JOBS
            element.pointee.finish_jobs = message
        case .cancelled(let wasFound):
            let message = arena.make(swiftwater__v1__cancel_job_response__init)
            message.pointee.cancelled = wasFound ? 1 : 0
            message.pointee.revision = revision
            element.pointee.response_case = SWIFTWATER__V1__OPERATION_RESULT__RESPONSE_CANCEL_JOB
            element.pointee.cancel_job = message
        case .retried(let wasFound):
            let message = arena.make(swiftwater__v1__retry_job_response__init)
            message.pointee.retried = wasFound ? 1 : 0
            message.pointee.revision = revision
            element.pointee.get = UnsafeMutablePointer(OpaquePointer(message))
        case .taken(let jobs):
            let message = arena.make(swiftwater__v1__take_jobs_response__init)
            (message.pointee.n_jobs, message.pointee.jobs) = build(jobs.map(jobMessage))
            message.pointee.revision = revision
            element.pointee.get = UnsafeMutablePointer(OpaquePointer(message))
        }
        return element
    }

    public func encode(_ page: JobPage) -> Bytes {
        withExtendedLifetime(page) {
            let response = arena.make(swiftwater__v1__show_queue_response__init)
            response.pointee.counts = countsMessage(page.counts)
            (response.pointee.n_jobs, response.pointee.jobs) = build(page.jobs.map(jobMessage))
            response.pointee.next = ProtobufCBinaryData(borrowing: page.next)
            return pack(response)
        }
    }

    public func encode(_ page: QueuePage) -> Bytes {
        withExtendedLifetime(page) {
            let response = arena.make(swiftwater__v1__list_queues_response__init)
            (response.pointee.n_queues, response.pointee.queues) = build(page.queues.map(countsMessage))
            response.pointee.next = ProtobufCBinaryData(borrowing: page.next)
            return pack(response)
        }
    }

    private func jobMessage(_ job: Job) -> UnsafeMutablePointer<Swiftwater__V1__Job>? {
        let message = arena.make(swiftwater__v1__job__init)
        message.pointee.name = ProtobufCBinaryData(borrowing: job.name)
        // A part of the name, whose memory it shares.
        message.pointee.id = ProtobufCBinaryData(borrowing: job.id)
        message.pointee.payload = ProtobufCBinaryData(borrowing: job.payload)
        message.pointee.attempt = job.attempt
        message.pointee.token = job.token
        message.pointee.lease = job.lease
        message.pointee.size = UInt64(job.size)
        if !job.error.isEmpty { message.pointee.error = arena.copy(job.errorText) }
        return message
    }

    private func countsMessage(_ counts: QueueCounts) -> UnsafeMutablePointer<Swiftwater__V1__QueueCounts>? {
        let message = arena.make(swiftwater__v1__queue_counts__init)
        message.pointee.queue = ProtobufCBinaryData(borrowing: counts.queue)
        message.pointee.waiting = UInt64(counts.waiting)
        message.pointee.running = UInt64(counts.running)
        message.pointee.delayed = UInt64(counts.delayed)
        message.pointee.dead = UInt64(counts.dead)
        return message
    }
}

// As a client reads them.
extension Wire.Codec {
    func decodeResponse(toQueue action: QueueOperation.Action, _ span: RawSpan) throws(Wire.DecodeFailure) -> Outcome {
        let (result, revision): (QueueResult, UInt64) =
            switch action {
            case .put: try unpack(swiftwater__v1__put_job_response__unpack, "PutJobResponse", span) { ($0.result, $0.revision) }
            case .finish: try unpack(swiftwater__v1__finish_jobs_response__unpack, "FinishJobsResponse", span) { ($0.result, $0.revision) }
            case .cancel: try unpack(swiftwater__v1__cancel_job_response__unpack, "CancelJobResponse", span) { ($0.result, $0.revision) }
            case .retry:
                try unpack(swiftwater__v1__retry_job_response__unpack, "RetryJobResponse", span) {
                    (.retried($0.retried != 0), $0.revision)
                }
            case .take:
                try unpack(swiftwater__v1__take_jobs_response__unpack, "TakeJobsResponse", span) {
                    (.taken(readJobs($0.jobs, $0.n_jobs)), $0.revision)
                }
            }
        return Outcome(revision: revision, result: .single(.queue(result)))
    }

    public func decodeJobPage(_ span: RawSpan) throws(Wire.DecodeFailure) -> JobPage {
        try unpack(swiftwater__v1__show_queue_response__unpack, "ShowQueueResponse", span) { response throws(Wire.DecodeFailure) in
            guard let counts = response.counts?.pointee.counts else { throw .missing("counts") }
            return JobPage(counts, jobs: readJobs(response.jobs, response.n_jobs), next: response.next.owned)
        }
    }

    public func decodeQueuePage(_ span: RawSpan) throws(Wire.DecodeFailure) -> QueuePage {
        try unpack(swiftwater__v1__list_queues_response__unpack, "ListQueuesResponse", span) { response in
            let queues = UnsafeBufferPointer(start: response.queues, count: response.n_queues).compactMap { $0?.pointee.counts }
            return QueuePage(queues, next: response.next.owned)
        }
    }
}

private func readJobs(_ list: UnsafeMutablePointer<UnsafeMutablePointer<Swiftwater__V1__Job>?>?, _ count: Int) -> [Job] {
    UnsafeBufferPointer(start: list, count: count).compactMap { $0?.pointee }.map { message in
        var job = Job(name: message.name.owned, payload: message.payload.owned, attempt: message.attempt)
        job.token = message.token
        job.lease = message.lease
        job.error = message.error.owned
        job.size = Int(clamping: message.size)
        return job
    }
}

extension Swiftwater__V1__PutJobResponse {
    var result: QueueResult { .put(id: id.owned, isDuplicate: duplicate != 0) }
}

extension Swiftwater__V1__FinishJobsResponse {
    var result: QueueResult { .finished(lost: (0..<n_lost).map { lost[$0].owned }) }
}

extension Swiftwater__V1__CancelJobResponse {
    var result: QueueResult { .cancelled(cancelled != 0) }
}

extension Swiftwater__V1__QueueCounts {
    fileprivate var counts: QueueCounts {
        var counts = QueueCounts(queue.owned)
        counts.waiting = Int(clamping: waiting)
        counts.running = Int(clamping: running)
        counts.delayed = Int(clamping: delayed)
        counts.dead = Int(clamping: dead)
        return counts
    }
}
