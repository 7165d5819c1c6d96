import ArgumentParser
import Base
import Client
import Consensus
import Console
import EventLoop
import Wire

/// `swiftwater retire NAME=ADDRESS…`
struct RetireArguments: Tool {
    static let configuration = CommandConfiguration(
        commandName: "swiftwater retire", abstract: "Remove members that are about to be stopped for good, if the cluster has them.",
        discussion: """
            For automation that runs before every deployment. It removes the named members one at a time, each only if a majority of the \
            rest is reachable. If the member list cannot be read, it fails only while something listens at one of the addresses, so that \
            a stopped or broken cluster can still be deployed.
            """)

    @Argument(help: ArgumentHelp("A member, and its address for clients.", valueName: "name=host:port")) var members: [String]

    func run(in program: Program, _ connection: Grammar.Connection) throws(UsageError) -> Printed {
        let leaving = try members.map { text throws(UsageError) in
            guard let member = NamedAddress(text) else { throw UsageError("'\(text.abridged)' is not of the form NAME=HOST:PORT") }
            return member
        }
        let (running, isJSON) = (Self.listening(among: leaving), connection.output == .json)
        // Stopped members first, because they count against the quorum.
        let names = leaving.map(\.name).filter { !running.contains($0) } + running.reversed()
        let client: Client
        do { client = try program.client(connection) } catch {
            guard running.isEmpty else { throw error }
            return Self.report([], unread: "\(error)", isJSON: isJSON)
        }
        defer { blocking { await client.close() } }
        return blocking {
            var listed: [String]?
            do throws(ClientError) {
                let first = try await client.status()
                // The member that answers first may lag.
                let known = await client.statusOfAll().compactMap(\.status).max { $0.commitIndex < $1.commitIndex } ?? first
                listed = names.filter(known.members.map(\.name).contains)
                for name in listed ?? [] { _ = try await client.removeServer(name: name) }
                return Self.report(listed ?? [], unread: nil, isJSON: isJSON)
            } catch {
                if listed == nil, running.isEmpty { return Self.report([], unread: "\(error)", isJSON: isJSON) }
                return Runner(client: client, style: isJSON ? .json : .plain, write: writeAll).printed(error)
            }
        }
    }

    private static func report(_ removed: [String], unread: String?, isJSON: Bool) -> Printed {
        guard !isJSON else { return Printed(line: JSONText.of([("removed", removed), ("checked", unread == nil)]).text) }
        if let unread { return Printed(line: "removed nobody: none of them is running, and the member list cannot be read: \(unread)") }
        return Printed(line: removed.isEmpty ? "none of them is a member" : "removed \(removed.joined(separator: ", "))")
    }

    private static func listening(among members: [NamedAddress]) -> [String] {
        let thread = LoopThread(name: "retire")
        thread.start()
        defer { thread.stop() }
        let answers = members.map { member in
            let answer = BlockingBox<Bool>()
            thread.loop.perform {
                _ = TCPConnection.connect(to: member.address.host, port: member.address.port, on: thread.loop, timeout: .seconds(5)) {
                    let connection = try? $0.get()
                    connection?.close()
                    answer.put(connection != nil)
                }
            }
            return answer
        }
        return zip(members, answers).filter { $1.take() == true }.map(\.0.name)
    }
}
