import Foundation
import SwiftwaterClient

private struct Boom: Error, CustomStringConvertible {
    let description = "boom"
}

extension Calls {
    private var delay: Duration { .seconds(command.delay ?? 0) }

    private func queue() throws -> WorkQueue<Content> {
        try store.queue(
            command.queue ?? "", attempts: command.attempts ?? 5, backoff: .seconds(command.backoff ?? 1), limit: command.limit,
            keep: .seconds(command.keep ?? 0))
    }

    func performOnQueue() async throws -> JSON {
        let queue = try queue()
        switch command.op {
        case "put":
            guard let receipt = try await put(in: queue) else { return .null }
            return .object(["job": JSON(receipt.id), "duplicate": .bool(receipt.isDuplicate)])
        case "counts":
            let counts = try await queue.counts()
            let named = ["waiting": counts.waiting, "running": counts.running, "delayed": counts.delayed, "dead": counts.dead]
            return .object(named.mapValues { .integer(Int64($0)) })
        case "dead":
            var letters: [JSON] = []
            for try await job in queue.dead() {
                let attempt = JSON.integer(Int64(job.attempt))
                let payload = try job.payload.json
                letters.append(.object(["job": JSON(job.id), "payload": payload, "attempt": attempt, "error": .string(job.error)]))
            }
            return .array(letters)
        case "retry_job": return .bool(try await queue.retry(command.job ?? ""))
        case "cancel_job": return .bool(try await queue.cancel(command.job ?? ""))
        default:
            try await work(on: queue)
            return .null
        }
    }

    func put(in tx: TypedTransactionScope<Content>) throws { try tx.put(value, in: queue(), id: command.job, delay: delay) }

    private func put(in queue: WorkQueue<Content>) async throws -> JobReceipt? {
        guard command.inTransaction == true else { return try await queue.put(value, id: command.job, delay: delay) }
        let outcome = try await store.transact(then: [.put(value, in: queue, id: command.job, delay: delay)])
        guard case .put(let receipt) = outcome.results.first else { return nil }
        return receipt
    }

    private func work(on queue: WorkQueue<Content>) async throws {
        let released = driver.release(of: command)
        try await queue.work(
            concurrency: command.concurrency ?? 1, ttl: command.timeToLive ?? .seconds(10),
            timeout: command.jobTimeout.map(Duration.seconds), untilEmpty: command.untilEmpty == true,
            stopAfter: { for await _ in released {} },
            { job in
                let payload = job.payload.json
                say("started", of: job, ["payload": payload, "attempt": .integer(Int64(job.attempt)), "token": JSON(job.token)])
                try await obey(payload.text.split(separator: " ")[...], in: job)
            })
    }

    private func obey(_ words: ArraySlice<Substring>, in job: ClaimedJob<Content>) async throws {
        for (place, word) in zip(words.indices, words) {
            switch word {
            case "hold", "stubborn":
                do {
                    try await waitForProceed(of: job)
                } catch {
                    say("interrupted", of: job)
                    guard word == "stubborn" else { throw error }
                    // A cancelled task sends no call. A new task's commit reaches the member, which has to refuse it.
                    return try await Task { try await obey(words[place...], in: job) }.value
                }
            case "fail": throw Boom()
            case "flaky" where job.attempt <= 2: throw Boom()
            case "commit", "conflict": try await commit(job, withConflict: word == "conflict")
            case "die": kill(getpid(), SIGKILL)
            default: break
            }
        }
    }

    private func waitForProceed(of job: ClaimedJob<Content>) async throws {
        while !driver.proceeding.withLock({ $0[command.id ?? 0]?.contains("\(job.id)") == true }) {
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    private func commit(_ job: ClaimedJob<Content>, withConflict: Bool) async throws {
        let key = "\(command.queue ?? "")-done/\(job.id)"
        var isFirstRun = true
        do {
            try await job.commit { tx in
                guard withConflict else {
                    try await tx.increment(key)
                    return
                }
                let read = try await tx.get(key)?.json ?? .null
                if exchange(&isFirstRun, with: false) { try await store.increment(key) }
                let sum = (Int(read.text) ?? read.id) + 1
                try tx.set(key, to: Content(json: command.values == "json" ? .integer(Int64(sum)) : .string("\(sum)")))
            }
            say("committed", of: job)
        } catch {
            say("commit_failed", of: job, ["reason": .string((error as? SwiftwaterError)?.reason?.rawValue ?? "")])
            throw error
        }
    }

    private func say(_ event: String, of job: ClaimedJob<Content>, _ fields: [String: JSON] = [:]) {
        command.say(event: event, fields.merging(["job": JSON(job.id)]) { $1 })
    }
}
