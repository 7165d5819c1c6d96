import Base
import GRPC
import Keyspace
import Wire

// Work queues (proto/swiftwater/v1/queue.proto).
extension Client {
    /// Any write but a Take.
    package func edit(_ keys: QueueKeys, _ action: QueueOperation.Action) async throws(ClientError) -> QueueResult {
        guard case .queue(let result) = try await perform(.queue(QueueOperation(keys.name, action))).result else { throw unexpected }
        return result
    }

    /// A Take is safe to repeat: the next one returns the jobs of a lost response, or their private leases expire.
    package func take(_ take: JobTake, from keys: QueueKeys, wait: Interval) async throws(ClientError) -> [Job] {
        let operation = QueueOperation(keys.name, .take(take))
        let request = codec.encode(Wire.QueueRequest(operation, waitMs: wait.milliseconds))
        let answer = try await call(
            MethodPath(Wire.Path.queueTake), request, isSafe: true, timeout: wait + options.timeout, writesLog: true, wait: wait)
        let outcome = try read(answer, isWrite: true) { (span) throws(Wire.DecodeFailure) in
            try codec.decodeResponse(to: .queue(operation), span)
        }
        guard case .single(.queue(.taken(let jobs))) = outcome.result else { throw unexpected }
        return jobs
    }

    package func page(of listing: JobListing) async throws(ClientError) -> JobPage {
        let answer = try await call(MethodPath(Wire.Path.queueShow), codec.encode(listing), isSafe: true)
        return try read(answer, isWrite: false, codec.decodeJobPage)
    }

    /// The oldest jobs in one state.
    package func jobs(of keys: QueueKeys, in state: JobListing.State, most: Int, isPreview: Bool) async throws(ClientError) -> [Job] {
        var listing = JobListing(keys.name, state: state, isPreview: isPreview)
        var jobs: [Job] = []
        repeat {
            listing.limit = UInt32(min(most - jobs.count, JobListing.longestPage))
            let page = try await page(of: listing)
            jobs += page.jobs
            listing.after = page.next
        } while !listing.after.isEmpty && jobs.count < most
        return jobs
    }

    /// The queues that have jobs or dead letters, in byte order.
    package func queues(under prefix: Bytes) async throws(ClientError) -> [QueueCounts] {
        var all: [QueueCounts] = []
        var after = Bytes()
        repeat {
            let request = codec.encodeListQueues(under: prefix, after: after)
            let answer = try await call(MethodPath(Wire.Path.queueList), request, isSafe: true)
            let page = try read(answer, isWrite: false, codec.decodeQueuePage)
            all += page.queues
            after = page.next
        } while !after.isEmpty
        return all
    }
}
