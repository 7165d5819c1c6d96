import Base
import Client
import Console
import Keyspace

extension Runner {
    /// Longer payloads are cut in a table.
    private static let shownPayloadBytes = 60

    func run(_ order: QueueOrder) async throws(ClientError) -> Printed {
        switch order {
        case .work(let order): return await QueueWorker(order, self).run()
        case .list(let prefix):
            let queues = try await client.queues(under: prefix)
            guard style != .json else { return Printed(line: JSONText.of([("queues", queues.map { JSONText.of($0.fields) })]).text) }
            return Printed(lines: queues.isEmpty ? ["no queues"] : queues.lines)
        case .show(let keys, let states, let most): return try await show(keys, states, most: most)
        case .cancel(let keys, let ids): return await edit(keys, ids.map { ($0, .cancel(id: $0)) }, verb: "cancelled", subject: "job")
        case .retry(let keys, let ids): return await edit(keys, ids.map { ($0, .retry(id: $0)) }, verb: "retried", subject: "dead letter")
        case .retryAll(let keys):
            // The list is complete before the first retry, since a job can fail again at once. A name also works if an ID is in use twice.
            let letters = try await client.jobs(of: keys, in: .dead, most: .max, isPreview: true)
            return await edit(keys, letters.map { ($0.id, .retry(id: $0.name)) }, verb: "retried", subject: "dead letter")
        }
    }

    /// A script gets the bare ID, whether or not the job is new.
    func put(_ operation: QueueOperation) async throws(ClientError) -> Printed {
        let (result, revision) = try await client.perform(.queue(operation))
        guard style == .plain, case .queue(.put(let id, let isDuplicate)) = result else {
            return ResultPrinter(style).printed(result, of: .queue(operation), revision: revision)
        }
        return Printed(output: id.array + [10], errors: isDuplicate ? "duplicate: this ID is in use, so no job was added\n" : "")
    }

    /// After an error, it still reports the jobs that it has changed.
    private func edit(_ keys: QueueKeys, _ actions: [(Bytes, QueueOperation.Action)], verb: String, subject: String) async -> Printed {
        var done: [Bytes] = []
        var missing: [Bytes] = []
        var result = Printed()
        for (id, action) in actions {
            do {
                let answer = try await client.edit(keys, action)
                if answer == .cancelled(true) || answer == .retried(true) { done.append(id) } else { missing.append(id) }
            } catch {
                var error = error
                error.isWrite = done.isEmpty
                result = printed(error)
                break
            }
        }
        if !missing.isEmpty { result.code = max(result.code, .noSuchKey) }
        if style == .json {
            let fields = JSONText.of([(verb, done.map(ResultPrinter.json)), ("not_found", missing.map(ResultPrinter.json))])
            result.output = Printed(line: fields.text).output
        } else {
            if !done.isEmpty || result.code == .done { result.output = Printed(line: "\(verb) \(countedJobs(done.count))").output }
            result.errors = missing.map { "\(subject) not found: \(Quoting.word($0))\n" }.joined() + result.errors
        }
        return result
    }

    private func show(_ keys: QueueKeys, _ states: [JobListing.State], most: Int) async throws(ClientError) -> Printed {
        let counts = try await client.page(of: JobListing(keys.name)).counts
        var rows: [(state: JobListing.State, job: Job)] = []
        var omitted = 0
        for state in states where counts[state] > 0 {
            let jobs = try await client.jobs(of: keys, in: state, most: most, isPreview: style != .json)
            rows += jobs.map { (state, $0) }
            if jobs.count == most { omitted += max(0, counts[state] - most) }
        }
        guard style != .json else {
            let jobs = rows.map { Self.json($0.job, in: $0.state) }
            return Printed(line: JSONText.of(counts.fields + [("jobs", jobs), ("omitted", omitted)]).text)
        }
        let rest = omitted > 0 ? ["(\(grouped(UInt64(omitted))) more; --limit 0 shows all)"] : []
        return Printed(lines: [counts].lines + (rows.isEmpty ? [] : [""] + Self.lines(rows) + rest))
    }

    private static func lines(_ rows: [(state: JobListing.State, job: Job)]) -> [String] {
        var table = TextTable([("STATE", .left), ("ID", .left), ("ATTEMPTS", .right), ("PAYLOAD", .left)])
        for (state, job) in rows {
            let start = job.payload.cut(to: shownPayloadBytes)
            let rest = start.count < job.size ? "… (\(ProgressBar.size(UInt64(job.size))))" : ""
            table.add([state.name, Quoting.word(job.id), "\(job.attempt)"], note: Quoting.oneLine(start) + rest)
            if !job.error.isEmpty { table.add([""], note: "error: " + Quoting.oneLine(job.error)) }
        }
        return table.lines
    }

    private static func json(_ job: Job, in state: JobListing.State) -> JSONText {
        .of([
            ("id", ResultPrinter.json(job.id)), ("state", state.name), ("payload", ResultPrinter.json(job.payload)),
            ("attempt", job.attempt), ("token", job.token == 0 ? nil : job.token as UInt64?),
            ("error", job.error.isEmpty ? nil : job.errorText as String?), ("name", ResultPrinter.json(job.name)),
        ])
    }
}

extension QueueCounts {
    fileprivate subscript(state: JobListing.State) -> Int {
        switch state {
        case .waiting: waiting
        case .running: running
        case .delayed: delayed
        case .dead: dead
        }
    }

    fileprivate var fields: [(String, any JSONValue)] {
        [("queue", ResultPrinter.json(queue))] + JobListing.State.allCases.map { ($0.name, self[$0]) }
    }
}

extension [QueueCounts] {
    fileprivate var lines: [String] {
        let states = JobListing.State.allCases
        var table = TextTable([("QUEUE", .left)] + states.map { ($0.name.uppercased(), .right) })
        for counts in self { table.add([Quoting.word(counts.queue)] + states.map { grouped(UInt64(counts[$0])) }) }
        return table.lines
    }
}
