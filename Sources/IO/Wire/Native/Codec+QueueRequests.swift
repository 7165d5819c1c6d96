public import Base
import CProto
import CProtobufC
public import Keyspace

extension Wire {
    /// A write of the Queue service.
    public struct QueueRequest: Equatable, Sendable {
        public var operation: QueueOperation
        public var requestID: RequestID?
        /// Of a Take.
        public var waitMs: UInt64

        public init(_ operation: QueueOperation, requestID: RequestID? = nil, waitMs: UInt64 = 0) {
            self.operation = operation
            self.requestID = requestID
            self.waitMs = waitMs
        }
    }
}

// As a member reads them.
extension Wire.Codec {
    public func decodePutJob(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.QueueRequest {
        try unpack(swiftwater__v1__put_job_request__unpack, "PutJobRequest", span) { $0.request }
    }

    public func decodeFinishJobs(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.QueueRequest {
        try unpack(swiftwater__v1__finish_jobs_request__unpack, "FinishJobsRequest", span) { $0.request }
    }

    public func decodeCancelJob(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.QueueRequest {
        try unpack(swiftwater__v1__cancel_job_request__unpack, "CancelJobRequest", span) { $0.request }
    }

    public func decodeRetryJob(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.QueueRequest {
        try unpack(swiftwater__v1__retry_job_request__unpack, "RetryJobRequest", span) {
            Wire.QueueRequest(QueueOperation($0.queue.owned, .retry(id: $0.id.owned)), requestID: read($0.request_id))
        }
    }

    public func decodeTakeJobs(_ span: RawSpan) throws(Wire.DecodeFailure) -> Wire.QueueRequest {
        try unpack(swiftwater__v1__take_jobs_request__unpack, "TakeJobsRequest", span) { request throws(Wire.DecodeFailure) in
            guard (request.lease == 0) != (request.ttl_ms == 0) else { throw .inconsistent("a Take needs either lease or ttl_ms") }
            let lease: KeyLease = request.lease != 0 ? .granted(id: request.lease) : .own(ttlMs: try request.ttl_ms.timeToLive)
            let most = request.only_repeat != 0 ? 0 : max(1, request.most)
            let take = JobTake(lease, most: most, after: request.after, attempts: request.attempts, limit: request.limit)
            return Wire.QueueRequest(QueueOperation(request.queue.owned, .take(take)), waitMs: request.wait_ms)
        }
    }

    public func decodeJobListing(_ span: RawSpan) throws(Wire.DecodeFailure) -> JobListing {
        try unpack(swiftwater__v1__show_queue_request__unpack, "ShowQueueRequest", span) { request throws(Wire.DecodeFailure) in
            let state = JobListing.State(rawValue: request.state.rawValue)
            guard state != nil || request.state.rawValue == 0 else {
                throw .unknownValue("State", Int(Int32(bitPattern: request.state.rawValue)))
            }
            let after = try request.start_after.bound("start_after")
            return JobListing(request.queue.owned, state: state, after: after, limit: request.limit, isPreview: request.preview != 0)
        }
    }

    public func decodeListQueues(_ span: RawSpan) throws(Wire.DecodeFailure) -> (prefix: Bytes, after: Bytes) {
        try unpack(swiftwater__v1__list_queues_request__unpack, "ListQueuesRequest", span) { request throws(Wire.DecodeFailure) in
            (try request.prefix.bound("prefix"), try request.start_after.bound("start_after"))
        }
    }
}

extension Swiftwater__V1__PutJobRequest {
    var request: Wire.QueueRequest {
        let put = QueueOperation.Action.put(payload: payload.owned, id: id.owned, delayMs: delay_ms)
        return Wire.QueueRequest(QueueOperation(queue.owned, put), requestID: read(request_id))
    }
}

extension Swiftwater__V1__FinishJobsRequest {
    var request: Wire.QueueRequest {
        let results = UnsafeBufferPointer(start: jobs, count: n_jobs).compactMap { $0?.pointee }.map { result in
            let hasFailed = result.failure_case == SWIFTWATER__V1__JOB_RESULT__FAILURE_ERROR
            return JobResult(result.name.owned, token: result.token, error: hasFailed ? result.error.owned : nil)
        }
        let backoffMs =
            backoff_case == SWIFTWATER__V1__FINISH_JOBS_REQUEST__BACKOFF_BACKOFF_MS ? backoff_ms : QueueOperation.defaultBackoffMs
        let finish = JobFinish(results, attempts: attempts, backoffMs: backoffMs, keepMs: keep_ms)
        return Wire.QueueRequest(QueueOperation(queue.owned, .finish(finish)), requestID: read(request_id))
    }
}

extension Swiftwater__V1__CancelJobRequest {
    var request: Wire.QueueRequest { Wire.QueueRequest(QueueOperation(queue.owned, .cancel(id: id.owned)), requestID: read(request_id)) }
}

extension Wire.QueueRequest {
    /// As a step of a transaction.
    var step: Operation {
        get throws(Wire.DecodeFailure) {
            guard requestID == nil else { throw .misplaced("request_id") }
            return .queue(operation)
        }
    }
}

// As a client writes them.
extension Wire.Codec {
    public func encode(_ request: Wire.QueueRequest) -> Bytes { withExtendedLifetime(request) { pack(element(request).pointee.get) } }

    public func encode(_ listing: JobListing) -> Bytes {
        withExtendedLifetime(listing) {
            let message = arena.make(swiftwater__v1__show_queue_request__init)
            message.pointee.queue = ProtobufCBinaryData(borrowing: listing.keys.name)
            message.pointee.state = Swiftwater__V1__ShowQueueRequest__State(rawValue: listing.state?.rawValue ?? 0)
            message.pointee.start_after = ProtobufCBinaryData(borrowing: listing.after)
            message.pointee.limit = listing.limit
            message.pointee.preview = listing.isPreview ? 1 : 0
            return pack(message)
        }
    }

    public func encodeListQueues(under prefix: Bytes, after name: Bytes) -> Bytes {
        withExtendedLifetime((prefix, name)) {
            let message = arena.make(swiftwater__v1__list_queues_request__init)
            message.pointee.prefix = ProtobufCBinaryData(borrowing: prefix)
            message.pointee.start_after = ProtobufCBinaryData(borrowing: name)
            return pack(message)
        }
    }

    /// Take and Retry are no steps. Their messages use the place that all steps share, and the element names no case.
    func element(_ request: Wire.QueueRequest) -> UnsafeMutablePointer<Swiftwater__V1__Operation> {
        let element = arena.make(swiftwater__v1__operation__init)
        let queue = ProtobufCBinaryData(borrowing: request.operation.keys.name)
        switch request.operation.action {
        case .put(let payload, let id, let delayMs):
            let message = arena.make(swiftwater__v1__put_job_request__init)
            message.pointee.queue = queue
            message.pointee.payload = ProtobufCBinaryData(borrowing: payload)
            message.pointee.id = ProtobufCBinaryData(borrowing: id)
            message.pointee.delay_ms = delayMs
            message.pointee.request_id = build(request.requestID)
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_PUT_JOB
            element.pointee.put_job = message
        case .finish(let finish):
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_FINISH_JOBS
            element.pointee.finish_jobs = build(finish)
            element.pointee.finish_jobs.pointee.queue = queue
            element.pointee.finish_jobs.pointee.request_id = build(request.requestID)
        case .cancel(let id):
            let message = arena.make(swiftwater__v1__cancel_job_request__init)
            message.pointee.queue = queue
            message.pointee.id = ProtobufCBinaryData(borrowing: id)
            message.pointee.request_id = build(request.requestID)
            element.pointee.request_case = SWIFTWATER__V1__OPERATION__REQUEST_CANCEL_JOB
            element.pointee.cancel_job = message
        case .retry(let id):
            let message = arena.make(swiftwater__v1__retry_job_request__init)
            message.pointee.queue = queue
            message.pointee.id = ProtobufCBinaryData(borrowing: id)
            message.pointee.request_id = build(request.requestID)
            element.pointee.get = UnsafeMutablePointer(OpaquePointer(message))
        case .take(let take):
            let message = build(take)
            message.pointee.queue = queue
            message.pointee.wait_ms = request.waitMs
            element.pointee.get = UnsafeMutablePointer(OpaquePointer(message))
        }
        return element
    }

    private func build(_ take: JobTake) -> UnsafeMutablePointer<Swiftwater__V1__TakeJobsRequest> {
        let message = arena.make(swiftwater__v1__take_jobs_request__init)
        message.pointee.lease = take.lease.grantedID ?? 0
        message.pointee.ttl_ms = take.lease.newTTLMs ?? 0
        message.pointee.most = take.most
        message.pointee.only_repeat = take.most == 0 ? 1 : 0
        message.pointee.after = take.after
        message.pointee.attempts = take.attempts
        message.pointee.limit = take.limit
        return message
    }

    private func build(_ finish: JobFinish) -> UnsafeMutablePointer<Swiftwater__V1__FinishJobsRequest> {
        let results = finish.results.map { result -> UnsafeMutablePointer<Swiftwater__V1__JobResult>? in
            let message = arena.make(swiftwater__v1__job_result__init)
            message.pointee.name = ProtobufCBinaryData(borrowing: result.job)
            message.pointee.token = result.token
            if let error = result.error {
                message.pointee.failure_case = SWIFTWATER__V1__JOB_RESULT__FAILURE_ERROR
                message.pointee.error = ProtobufCBinaryData(borrowing: error)
            }
            return message
        }
        let message = arena.make(swiftwater__v1__finish_jobs_request__init)
        (message.pointee.n_jobs, message.pointee.jobs) = build(results)
        message.pointee.attempts = finish.attempts
        message.pointee.backoff_case = SWIFTWATER__V1__FINISH_JOBS_REQUEST__BACKOFF_BACKOFF_MS
        message.pointee.backoff_ms = finish.backoffMs
        message.pointee.keep_ms = finish.keepMs
        return message
    }
}

extension Wire.Path {
    static func path(of action: QueueOperation.Action) -> String {
        switch action {
        case .put: queuePut
        case .take: queueTake
        case .finish: queueFinish
        case .cancel: queueCancel
        case .retry: queueRetry
        }
    }
}
