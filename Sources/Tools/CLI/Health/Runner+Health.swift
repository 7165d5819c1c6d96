import Base
import Client
import Consensus
import Console
import EventLoop
import Health
import Wire

extension CommandReference {
    static let health = CommandReference(
        name: "health", chapter: .cluster, synopsis: ["[--each]"], summary: "say whether the cluster is healthy, degraded or down",
        details: [
            "Prints the verdict, its reason and the next step, or the remedy that the members offer.",
            "Waits up to --timeout for an election to end. A sign-in that the cluster cannot commit counts as down.",
            "Exits with 0 if healthy or degraded, 2 if down or beside a rival cluster, and 3 if no member answers.",
            "--each is etcdctl's endpoint health: it exits with 1 unless every endpoint serves a linearizable read.",
        ],
        options: [
            Option(name: "--each", value: nil, meaning: "judge only the named endpoints, one by one (also endpoint health)"),
            Option(name: "--cluster", value: nil, meaning: "like --each, for all members"),
        ])

    static let events = CommandReference(
        name: "events", chapter: .cluster, synopsis: ["[--since 10m]"], summary: "list recent starts, elections and faults",
        details: [
            "Merges the events of all members, oldest first. Times are in UTC, by each member's own clock.",
            "A member remembers its last 500 events, and forgets them when it stops.",
        ],
        options: [Option(name: "--since", value: "10m", meaning: "leave out older events")])
}

extension Runner {
    /// While this client waits for a frozen member, the others may notice it too. So they are asked again.
    func currentReports() async -> [MemberReport] {
        var reports = await client.statusOfAll()
        if signInFailure != nil, !reports.contains(where: \.hasAnswered) { return await probed(reports) }
        guard reports.contains(where: { !$0.hasAnswered }) else { return reports }
        for place in reports.indices { reports[place].stranger = await client.statusOfStranger(in: reports[place]) }
        for place in reports.indices where reports[place].hasAnswered {
            let newer = await client.status(at: reports[place].endpoint)
            if newer.hasAnswered { reports[place] = newer }
        }
        return reports
    }

    private func probed(_ reports: [MemberReport]) async -> [MemberReport] {
        await withTaskGroup { group in
            for (place, report) in reports.enumerated() { group.addTask { (place, await client.probed(report)) } }
            return await group.reduce(into: reports) { $0[$1.0] = $1.1 }
        }
    }

    /// A member takes an election timeout to notice a lost quorum, so only a read proves that there is one.
    func health() async -> Printed {
        let reports = await currentReports()
        var report = HealthReport(reports, signInFailure: signInFailure)
        if reports.contains(where: \.hasAnswered) {
            var failure: ClientError?
            do { try await client.confirmQuorum() } catch { failure = error }
            if failure != nil || !report.isUp { report = HealthReport(await currentReports(), signInFailure: signInFailure) }
            if let failure, report.isUp {
                report.verdict = ClusterHealth(
                    .down, title: "Not serving", reason: "no member confirms a quorum (\(failure.brief))",
                    advice: "Run swiftwater status, and read the leader's log.")
            }
        }
        return Printed(lines: style == .json ? [report.json.text] : report.lines(), code: report.exitCode)
    }

    /// With the output and the exit status of `etcdctl endpoint health`.
    func endpointHealth(ofCluster: Bool) async throws(ClientError) -> Printed {
        let endpoints =
            ofCluster ? try await client.status().members.compactMap { try? Endpoint(parsing: $0.address) } : client.givenEndpoints
        let results = await withTaskGroup { group in
            for endpoint in endpoints {
                group.addTask { [began = Loop.now] in
                    (endpoint: "\(endpoint)", problem: await problem(at: endpoint), took: Rounded.text(Loop.now - began))
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.endpoint < $1.endpoint }
        }
        let code = !results.isEmpty && results.allSatisfy { $0.problem == nil } ? ToolExit.done : .unhealthyEndpoint
        guard style == .json else {
            let healthy = results.filter { $0.problem == nil }.map { "\($0.endpoint) is healthy: took = \($0.took)" }
            var printed = Printed(lines: healthy, code: code)
            for case (let endpoint, let problem?, _) in results { printed.errors += "\(endpoint) is unhealthy: \(problem)\n" }
            return printed
        }
        let objects = results.map { endpoint, problem, took in
            var fields: [(String, any JSONValue)] = [("endpoint", endpoint), ("health", problem == nil), ("took", took)]
            if let problem { fields.append(("error", problem)) }
            return JSONText.of(fields)
        }
        return Printed(line: JSONText.array(objects).text, code: code)
    }

    private func problem(at endpoint: Endpoint) async -> String? {
        var options = client.options
        options.learnsEndpoints = false
        options.learned = await client.learned
        let alone = Client(endpoints: [endpoint], options: options)
        var problem: String?
        do {
            try await alone.confirmQuorum()
            // etcdctl fails on an active alarm too.
            if try await alone.status().isStoreFull { problem = "the store is at its quota (NOSPACE)" }
        } catch {
            problem = error.attempts.last?.reason ?? error.brief
        }
        await alone.close()
        return problem
    }
}
