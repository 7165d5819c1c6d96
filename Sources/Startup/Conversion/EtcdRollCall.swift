import Base
import Consensus
import Dispatch
import EtcdFiles
import EventLoop
import Node
import Server
import Synchronization

/// For a dry run: which of etcd's members run, and which of them a switch would wait for.
public struct EtcdRollCall {
    public struct Entry {
        public let member: EtcdMembership.Member
        public let isAwaited: Bool
        public let isRunning: Bool
    }

    private final class Answers: Sendable {
        let running = Mutex(Set<MemberID>())
        let done = DispatchSemaphore(value: 0)
    }

    public let entries: [Entry]

    /// Blocks. `isElsewhere`: this machine may have no way to the peer URLs.
    public init(_ found: EtcdSource.Findings, by options: MemberOptions, isElsewhere: Bool) {
        let members = found.members
        let hasCertificate = options.listeners.dialCredentials != nil || options.listeners.peerCredentials != nil
        let probes = members.filter { $0.id != found.sender }.flatMap { member in
            member.peerURLs.map { (id: member.id, url: $0, onlyConnects: ListenURL($0)?.isSecure == true && !hasCertificate) }
                + (isElsewhere ? member.clientURLs.map { (id: member.id, url: $0, onlyConnects: true) } : [])
        }
        let (thread, answers) = (LoopThread(name: "roll call"), Answers())
        thread.start()
        thread.loop.perform {
            for probe in probes {
                EtcdProbe.ask(probe.url, by: options, on: thread.loop, onlyConnects: probe.onlyConnects) { isRunning in
                    if isRunning { answers.running.withLock { _ = $0.insert(probe.id) } }
                    answers.done.signal()
                }
            }
        }
        for _ in probes { answers.done.wait() }
        thread.stop()
        let (running, voters) = (answers.running.withLock { $0 }, members.filter { !$0.isLearner })
        let copy = EtcdCopy(
            member: voters.first(where: \.hasStarted)?.id ?? 0, end: LogPosition(index: 0, term: 0), committed: 0, stage: .used,
            voters: voters.map(\.id),
            unstarted: voters.filter { !$0.hasStarted }.map(\.id))
        entries = members.map {
            Entry(member: $0, isAwaited: copy.awaited.contains($0.id), isRunning: $0.id == found.sender || running.contains($0.id))
        }
    }
}
