import Base
import Client
import Consensus
import Console
import GRPC
import Wire

/// Carries out the laboratory's orders: those to members by their fault switch (proto/swiftwater/v1/fault.proto), those to
/// processes through the `swiftwater up` that started them.
struct Lab: Sendable {
    let client: Client
    let style: Style

    /// Never throws: what cannot be done is printed, with what to do about it.
    func carryOut(_ order: LabOrder) async -> Printed {
        do throws(ToolError) {
            switch order {
            case .show(let directory): return try await show(directory ?? UpPlan.defaultDirectory)
            case .partition(let sides): return try await partition(sides)
            case .heal: return try await heal()
            case .drop(let kind, let from, let to, let count): return try await drop(kind, from: from, to: to, count)
            case .timeout(let name): return try await timeout(name)
            case .splitVote: return try await splitVote()
            case .process(let verb, let name, let directory): return try process(verb, name, directory ?? UpPlan.defaultDirectory)
            }
        } catch {
            return printed(error)
        }
    }

    /// A laboratory without a word about where the cluster is works on the one that `up` keeps in its usual place.
    static func connection(
        _ connection: Grammar.Connection, for request: Request, _ fromEnvironment: String?
    ) throws(UsageError) -> Grammar.Connection {
        guard case .lab = request, connection.endpoints == nil, fromEnvironment == nil,
            let stored = try Up.stored(in: UpPlan.defaultDirectory)
        else { return connection }
        var connection = connection
        let plan = try UpPlan(directory: UpPlan.defaultDirectory, nodes: nil, basePort: nil, stored: stored)
        connection.endpoints = plan.members.map(\.address)
        return connection
    }

    // MARK: Members

    /// All members of the cluster, as those that answer name them; in order of their names.
    func members() async throws(ToolError) -> [LabMember] {
        let reports = await client.statusOfAll()
        guard reports.contains(where: \.hasAnswered) else {
            let why = reports.compactMap { report -> String? in
                guard case .failure(let error) = report.answer else { return nil }
                return "  \(report.endpoint): \(error.brief)"
            }
            throw ToolError(
                (["no member answers"] + why).joined(separator: "\n"),
                hint: "start a cluster with: swiftwater up --enable-faults; or name one with --endpoints", code: .noAnswer)
        }
        return reports.filter { !$0.name.isEmpty }.map { LabMember(name: $0.name, endpoint: $0.endpoint, status: $0.status) }
    }

    /// Refuses before anything is done when a name is unknown.
    func check(_ names: [String], among members: [LabMember]) throws(ToolError) {
        guard let stranger = names.first(where: { name in !members.contains { $0.name == name } }) else { return }
        throw ToolError("there is no member '\(stranger)'", hint: "there are \(members.map(\.name).joined(separator: ", "))")
    }

    /// The faults of each member that answers; refuses when one of them has no switch.
    func faults(of members: [LabMember]) async throws(ToolError) -> [(member: LabMember, state: Wire.FaultState)] {
        var found: [(LabMember, Wire.FaultState)] = []
        for member in members where member.status != nil {
            do throws(ClientError) {
                found.append((member, try await client.faults(at: member.endpoint)))
            } catch {
                guard case .rejected(let status) = error.kind, status.code == .unimplemented else { continue }
                throw ToolError(
                    "\(member.name) was started without --enable-faults: faults cannot be injected",
                    hint: "start the cluster again with: swiftwater up --enable-faults")
            }
        }
        return found
    }

    /// Tells members something, all at the same time; gives the names of those that did not hear it.
    func tell(
        _ members: [LabMember], _ order: @escaping @Sendable (Client, LabMember) async throws(ClientError) -> Void
    ) async throws(ToolError) -> [String] {
        let client = client
        let outcomes = await withTaskGroup(of: (String, ClientError?).self) { group in
            for member in members {
                group.addTask {
                    do throws(ClientError) {
                        try await order(client, member)
                        return (member.name, nil)
                    } catch {
                        return (member.name, error)
                    }
                }
            }
            var outcomes: [(String, ClientError?)] = []
            for await outcome in group { outcomes.append(outcome) }
            return outcomes.sorted { $0.0 < $1.0 }
        }
        for case (let name, let error?) in outcomes {
            if case .rejected(let status) = error.kind {
                let text = status.code == .unimplemented ? "it was started without --enable-faults" : error.brief
                throw ToolError("\(name) refuses: \(text)")
            }
        }
        return outcomes.filter { $0.1 != nil }.map(\.0)
    }

    // MARK: Printing

    func printed(_ failure: ToolError) -> Printed {
        guard style == .json else { return Printed(errors: "\(failure)\n", code: failure.code) }
        var members: [(String, any JSONValue)] = [("error", failure.message)]
        if let hint = failure.hint { members.append(("hint", hint)) }
        return Printed(errors: JSONText.of(members).text + "\n", code: failure.code)
    }

    /// What was done: in words, or as JSON; and who could not be told.
    func printed(_ lines: [String], _ facts: [(String, any JSONValue)], silent: [String] = [], hint: String? = nil) -> Printed {
        guard style != .json else {
            return Printed(line: JSONText.of(facts + [("silent", silent)]).text)
        }
        let unheard = silent.map { "\($0) does not answer: its faults are unchanged" }
        return Printed(lines: lines + unheard + (hint.map { [$0] } ?? []))
    }

    /// How a command of the laboratory is written here.
    func command(_ words: String) -> String { style == .prompt ? "lab \(words)" : "swiftwater lab \(words)" }
}

/// One member of the cluster under experiment.
struct LabMember: Sendable {
    var name: String
    var endpoint: Endpoint
    /// Nil when it does not answer.
    var status: Wire.Status?
}
