import Console
import GRPC
import Base
import Client
import EventLoop
import TLS
import Wire

extension Up {
    /// Asks the members until one of them says that it leads; then sends `request`.
    func findLeader(_ feed: AsyncStream<Event>.Continuation, _ credentials: CredentialStore?) async {
        let client = plan.statusClient(credentials)
        let deadline = Loop.now + Self.patience
        var reports: [MemberReport] = []
        while Loop.now < deadline, !Task.isCancelled {
            reports = await client.statusOfAll()
            for report in reports {
                guard case .success(let status) = report.answer, status.role == .leader, isOurs(report) else { continue }
                feed.yield(.leader(status.name, term: status.term.rawValue))
                await sendRequest(client, feed)
                if plan.isForTest { TestCommands(plan: plan, credentials: credentials, feed: feed).start() }
                await client.close()
                return
            }
            if reports.contains(where: \.wantsUser) {
                feed.yield(.wantsUser)
                await sendRequest(client, feed)
                return await client.close()
            }
            await sleep(Self.pollInterval)
        }
        await client.close()
        guard !Task.isCancelled else { return }
        let silent = reports.compactMap { report -> String? in
            guard case .failure(let failure) = report.answer else { return nil }
            return "\(report.endpoint): \(failure.brief)"
        }
        feed.yield(.noLeader(silent.isEmpty ? "all members respond, but none is the leader" : silent.joined(separator: "; ")))
    }

    private func sendRequest(_ client: Client, _ feed: AsyncStream<Event>.Continuation) async {
        guard let request else { return }
        feed.yield(.answered(await Runner(client: client, style: style, write: writeAll).run(request)))
    }

    /// Whether it comes from one of the plan's members, under its own address: not from a stranger on its port.
    private func isOurs(_ report: MemberReport) -> Bool {
        plan.members.contains { $0.name == report.name && $0.address == report.endpoint }
    }

    static let pollInterval = Interval.milliseconds(50)
}

extension UpPlan {
    func statusClient(_ credentials: CredentialStore?) -> Client {
        var options = ClientOptions()
        options.statusTimeout = .seconds(1)
        options.credentials = credentials
        return Client(endpoints: members.map(\.address), options: options)
    }
}

extension MemberReport {
    fileprivate var wantsUser: Bool {
        guard case .failure(let failure) = answer, case .rejected(let status) = failure.kind else { return false }
        return status.code == .unauthenticated
    }
}
