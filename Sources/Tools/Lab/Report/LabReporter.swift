import Base
import Client
import Console
import EventLoop
import Keyspace
import Wire

/// Runs the five experiments on a cluster of its own, and writes down what was seen. Each experiment is an extension; each leaves
/// a whole cluster behind.
struct LabReporter: Sendable {
    let rig: LabRig
    /// Asks any member.
    let all: Client
    /// For each member, a client that knows no other.
    let alone: [String: Client]
    let recorder: LabRecorder
    let progress: @Sendable (String) -> Void

    static let looksASecond = 25
    /// How long anything may take that has to come: an election, a member that catches up.
    static let patience = Interval.seconds(20)
    /// How long the writers write before and after something happens.
    static let calm = Interval.milliseconds(1_000)
    /// How long a partition stands.
    static let partition = Interval.milliseconds(2_500)

    init(_ rig: LabRig, progress: @escaping @Sendable (String) -> Void) {
        self.rig = rig
        self.progress = progress
        all = Client(endpoints: rig.endpoints, options: LabProbe.options)
        var clients: [String: Client] = [:]
        for name in rig.names { clients[name] = Client(endpoints: [rig.endpoint(of: name)], options: LabProbe.options) }
        alone = clients
        recorder = LabRecorder(rig, all)
    }

    /// Starts the cluster, and runs everything.
    func run() async throws(ToolError) -> LabReport {
        let began = Loop.now
        progress("starting \(rig.names.count) members …")
        for name in rig.names { try rig.start(name) }
        recorder.start()
        let first = try await settled()
        var report = LabReport(version: first.version, members: rig.names)
        let experiments: [(String, () async throws(ToolError) -> LabExperiment)] = [
            ("1 of 6: who leads, and what changes", whoLeads), ("2 of 6: the leader stops", stopTheLeader),
            ("3 of 6: one member after the other", stopSeveral),
            (
                "4 of 6: a partition, the leader with the majority",
                { () throws(ToolError) in try await partition(leaderWithMajority: true) }
            ),
            (
                "5 of 6: a partition, the leader with the minority",
                { () throws(ToolError) in try await partition(leaderWithMajority: false) }
            ),
            ("6 of 6: an entry that was not committed", loseAnEntry),
        ]
        for (name, experiment) in experiments {
            progress("\(name) …")
            do throws(ToolError) {
                report.experiments.append(try await experiment())
            } catch {
                // A machine that stood still for a second can make a follower of a leader that was about to be cut off.
                progress("\(name) once more …")
                try await mend()
                var second = try await experiment()
                second.course += " (The first attempt was given up: \(error.message).)"
                report.experiments.append(second)
            }
        }
        report.claims = try await claims()
        report.seconds = LabRecorder.seconds(Loop.now, since: began)
        progress("")
        return report
    }

    func close() async {
        recorder.stop()
        await all.close()
        for client in alone.values { await client.close() }
    }

    // MARK: Asking

    /// What each of these members says now; those that say nothing are missing.
    func statuses(_ names: [String]? = nil) async -> [String: Wire.Status] {
        let all = all
        let rig = rig
        return await withTaskGroup(of: (String, Wire.Status?).self) { group in
            for name in names ?? rig.names {
                group.addTask { (name, await all.status(at: rig.endpoint(of: name)).status) }
            }
            var found: [String: Wire.Status] = [:]
            for await (name, status) in group { found[name] = status }
            return found
        }
    }

    /// Waits until all members follow one leader and, unless somebody still writes, hold the same, applied; gives the leader's
    /// status.
    @discardableResult
    func settled(whileWriting: Bool = false) async throws(ToolError) -> Wire.Status {
        try await until(whileWriting ? "all members follow one leader" : "\(LabWords.list(rig.names)) agree") {
            let found = await self.statuses()
            guard found.count == rig.names.count, let head = found.values.first(where: { $0.role == .leader }) else { return nil }
            let isSettled = found.values.allSatisfy {
                $0.term == head.term && $0.leader == head.name
                    && (whileWriting || $0.lastLogIndex == head.lastLogIndex && $0.appliedIndex == head.lastLogIndex)
            }
            return isSettled ? head : nil
        }
    }

    /// Waits until one of these members leads in a term after `term`.
    func elected(among names: [String], after term: Term) async throws(ToolError) -> Wire.Status {
        try await until("\(LabWords.list(names)) elect a leader") {
            await self.statuses(names).values.first { $0.role == .leader && $0.term > term }
        }
    }

    /// Looks every 20 ms until there is something, for as long as patience lasts.
    @discardableResult
    func until<Found>(_ what: String, _ look: () async -> Found?) async throws(ToolError) -> Found {
        let deadline = Loop.now + Self.patience
        while true {
            if let found = await look() { return found }
            guard Loop.now < deadline else {
                throw ToolError("not within \(Self.patience.text): \(what)" + (rig.casualty().map { "; \($0)" } ?? ""))
            }
            guard !Task.isCancelled else { throw ToolError("the report was interrupted") }
            await sleep(.milliseconds(20))
        }
    }

    /// Orders to members, which may be given twice: repeated as long as they do not answer.
    func order(_ what: String, _ body: () async throws(ClientError) -> Void) async throws(ToolError) {
        let deadline = Loop.now + Self.patience
        while true {
            do throws(ClientError) {
                return try await body()
            } catch {
                guard case .noAnswer = error.kind, Loop.now < deadline, !Task.isCancelled else {
                    throw ToolError("\(what): \(error.brief)")
                }
                await sleep(.milliseconds(20))
            }
        }
    }

    /// Writes a key that is nobody else's, at any of these members, until it is acknowledged: to write it twice changes nothing.
    func keep(_ key: String, at names: [String]) async throws(ToolError) -> LabWriter.Entry {
        let deadline = Loop.now + Self.patience
        var place = 0
        while true {
            let entry = await LabProbe.write(key, all, at: rig.endpoint(of: names[place % names.count]))
            guard entry.outcome != .acknowledged else { return entry }
            guard Loop.now < deadline, !Task.isCancelled else { throw ToolError("\(key) is not acknowledged: \(entry.reason)") }
            place += 1
            await sleep(.milliseconds(20))
        }
    }

    /// Everybody runs, and every link is whole.
    private func mend() async throws(ToolError) {
        for name in rig.names where !rig.isRunning(name) { try rig.start(name) }
        try await heal()
        try await settled()
    }

    func heal() async throws(ToolError) {
        for name in rig.names {
            try await order("heal \(name)'s links") { () async throws(ClientError) in try await all.heal(at: rig.endpoint(of: name)) }
        }
    }

    // MARK: Claims

    /// Reads everything that was written, and compares it with what was promised.
    func account(of writers: [LabWriter]) async throws(ToolError) -> [LabClaim] {
        var present: Set<Bytes> = []
        for writer in writers {
            do throws(ClientError) {
                present.formUnion(try await all.keys(prefix: Bytes(utf8: writer.prefix)))
            } catch {
                throw ToolError("what was written cannot be read: \(error)")
            }
        }
        return Self.claims(of: writers.flatMap(\.written), present: present)
    }

    static func claims(of entries: [LabWriter.Entry], present: Set<Bytes>) -> [LabClaim] {
        func split(_ outcome: LabTimeline.Outcome) -> (all: Int, there: Int) {
            let keys = entries.filter { $0.outcome == outcome }.map(\.key)
            return (keys.count, keys.count { present.contains($0) })
        }
        let acknowledged = split(.acknowledged)
        let refused = split(.refused)
        var claims = [
            LabClaim(
                text: "Acknowledged writes are in the store: \(acknowledged.there) of \(acknowledged.all) writes.",
                holds: acknowledged.there == acknowledged.all)
        ]
        if refused.all > 0 {
            claims.append(
                LabClaim(
                    text: "Refused writes are not in the store: \(refused.there) of \(refused.all) were found.", holds: refused.there == 0))
        }
        return claims
    }

    /// Over the whole run: one leader a term, and the same store everywhere.
    private func claims() async throws(ToolError) -> [LabClaim] {
        try await settled()
        var leaders: [UInt64: Set<String>] = [:]
        for word in recorder.words(since: .zero) where word.kind == .leads { leaders[word.term, default: []].insert(word.member) }
        for (name, term) in leadersSeen(since: .zero) { leaders[term, default: []].insert(name) }
        let crowded = leaders.filter { $0.value.count > 1 }.keys.sorted()
        var stores: [String: Set<Bytes>] = [:]
        for name in rig.names {
            do throws(ClientError) {
                stores[name] = Set(try await alone[name]!.keys(consistency: .local))
            } catch {
                throw ToolError("\(name)'s store cannot be read: \(error)")
            }
        }
        let first = stores[rig.names[0]] ?? []
        let others = rig.names.filter { stores[$0] != first }
        return [
            LabClaim(
                text: crowded.isEmpty
                    ? "No term had two leaders: \(leaders.count) terms with a leader, \(leaders.count) leaders."
                    : "Two leaders in term \(crowded.map(String.init).joined(separator: ", ")).",
                holds: crowded.isEmpty),
            LabClaim(
                text: others.isEmpty
                    ? "In the end all \(rig.names.count) members hold the same \(first.count) keys."
                    : "In the end \(LabWords.list(others)) hold other keys than \(rig.names[0]).",
                holds: others.isEmpty),
        ]
    }
}
