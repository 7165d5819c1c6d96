import Disk
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Replica
import Storage
import Wire

// `--initial-cluster` and `--join` change nothing once a member belongs to a cluster. The exception is an empty cluster that began by
// mistake: with a forgotten flag, or with a wrong address in it.
extension Startup {
    /// Leaves an empty cluster when the flags name another.
    func leaveEmptyCluster(_ recovered: Recovered, in directory: RealDirectory) throws(StartFailure) -> Recovered {
        guard let mistake = mistake(in: recovered) else { return recovered }
        log.notice("\(mistake). This member holds no data, so it is joining the cluster that the flag names")
        var identity = recovered.identity
        identity.cluster = 0
        identity.configuration = Bytes()
        // Term and vote stay. First the log goes, with its files, where a repair could find it.
        // After a crash between the two steps the cluster is still empty, and the next start leaves it.
        do throws(RecoveryFailure) {
            var remains = try Remains(directory)
            do { try remains?.replaceLog(behind: .start, with: []) } catch { throw .disk(error) }
        } catch {
            throw .recovery(error)
        }
        return try change(try recover(directory), in: directory) { $0.write(token: 1, identity: identity) }
    }

    /// Why the member's cluster is not the one that the operator meant; nil when the member must stay in it.
    private func mistake(in recovered: Recovered) -> String? {
        if options.initialCluster.count > 1 || options.join != nil, recovered.isAloneAndEmpty {
            return "this member was first started without --initial-cluster or --join, and formed a cluster of one"
        }
        guard options.initialCluster.count > 1, let first = recovered.bootstrap, !first.members.isEmpty, recovered.hasSeenNoElection,
            let difference = Founders(options.initialCluster).difference(from: Founders(first), there: "the earlier start")
        else { return nil }
        return "--initial-cluster has changed (\(difference)), and this member never saw an election"
    }

    /// Says where the flags differ from the cluster that the member belongs to.
    func compareFlags(of member: MemberID, with configuration: Configuration) {
        if let other = options.join, configuration.members.map(\.id) == [member] {
            log.warning(
                """
                --join \(other) is ignored: this member is a cluster of one and holds data. To join the other cluster, start \
                it with an empty data directory
                """)
        }
        guard !options.initialCluster.isEmpty,
            let difference = Founders(options.initialCluster).difference(from: Founders(configuration), there: "the cluster")
        else { return }
        guard configuration.members.count == 1, options.initialCluster.count > 1 else {
            return log.notice(
                "this member already belongs to a cluster, so --initial-cluster is only used to find moved peers: \(difference)")
        }
        log.warning(
            """
            --initial-cluster is ignored: this member is a cluster of one and holds data. To keep the data, start the other \
            members with --join and empty data directories. Otherwise start this one with an empty data directory
            """)
    }
}

// There is no node yet: `Bootstrap` decides whom to ask, and what follows from the answers.
extension Startup {
    /// Gives the member's identity with its cluster and the first configuration: to be written down before anything else is said in
    /// their name.
    func findCluster(
        of identity: Identity, at address: HostPort, _ server: GRPCServer, _ faults: Faults?
    ) async throws(StartFailure) -> Identity {
        var bootstrap = Bootstrap(identity, at: address, with: options.initialCluster, version: softwareVersion)
        if let other = options.join {
            log.info("asking \(other) which cluster it belongs to")
            bootstrap = Bootstrap(identity, at: address, joining: other, version: softwareVersion)
        } else if bootstrap.result == nil {
            log.info("waiting to meet \(bootstrap.contacts.compactMap(\.name).joined(separator: ", "))")
        }
        self.bootstrap = bootstrap
        serveHello(bootstrap.hello(to: 0), on: server, faults)
        let found: Bootstrap.Found
        do {
            found = try await search(faults).get()
        } catch {
            throw StartFailure(error)
        }
        self.bootstrap = nil
        server.withdraw(.hello)
        let members = found.configuration.summary
        log.info(
            "\(members.isEmpty ? "found the cluster" : "the cluster is complete: \(members)")", metadata: ["cluster": "\(found.cluster)"])
        return found.identity
    }

    private func search(_ faults: Faults?) async -> Result<Bootstrap.Found, Bootstrap.Refusal> {
        while true {
            if let result = bootstrap?.result { return result }
            for place in bootstrap?.questions(now: loop.now) ?? [] { ask(place, faults) }
            await pause()
        }
    }

    private func ask(_ place: Int, _ faults: Faults?) {
        guard let bootstrap else { return }
        let contact = bootstrap.contacts[place]
        guard faults?.admits(.hello, to: contact.name ?? "") ?? true else {
            return heard(.failure(CallFailure("no answer", isUndone: true)), from: place)
        }
        let hello = Wire.Codec().encode(bootstrap.hello(to: 0))
        OneCall.make(on: loop, to: contact.address.description, by: options, .hello, hello, timeout: PeerConnection.helloTimeout) {
            result in
            self.assumeIsolated { startup in
                let isHeard = faults?.hears(contact.name ?? "") ?? true
                startup.heard(isHeard ? result.hello : .failure(CallFailure("no answer", isUndone: true)), from: place)
            }
        }
    }

    private func heard(_ answer: Result<Hello, CallFailure>, from place: Int) {
        if let complaint = bootstrap?.heard(answer, from: place, now: loop.now) { log.warning("\(complaint)") }
    }

    /// Until the member knows its cluster it says who it is, and that everything else must wait.
    private func serveHello(_ own: Hello, on server: GRPCServer, _ faults: Faults?) {
        let codec = Wire.Codec()
        server.unknownMethod = Status(.unavailable, "this member has not joined a cluster yet: it is waiting for the other members")
        server.register(reading: Wire.Path.raftHello) { call, span throws(Wire.DecodeFailure) in
            var answer = own
            let peer = try codec.decodeHello(span)
            guard faults?.answersHello(of: peer.name) ?? true else { return }
            answer.to = peer.from
            call.reply(codec.encode(answer))
        }
    }
}

extension Recovered {
    /// Whether the member has neither voted nor heard from a leader.
    fileprivate var hasSeenNoElection: Bool { groups[0].hardState.term == 0 && groups[0].lastIndex == 0 }

    /// Whether the member's cluster has never had another member, nor a client that wrote or opened a session.
    fileprivate var isAloneAndEmpty: Bool {
        let group = groups[0]
        guard let bootstrap, group.snapshot == nil, group.firstIndex == 1, group.tail.count == Int(group.lastIndex.rawValue) else {
            return false
        }
        let configurations = [bootstrap] + group.configurations.map(\.configuration)
        return configurations.allSatisfy { $0.members.map(\.id) == [identity.member] }
            && !group.tail.contains { [.command, .openSession, .closeSession, .compaction, .historyLimits, .lease].contains($0.kind) }
    }
}
