import Disk
import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Replica
import Server
import Storage
import Wire

// `--initial-cluster` and `--join` change nothing once a member belongs to a cluster. The exception is an empty cluster that began by
// mistake: with a forgotten flag, or with a wrong address in it.
extension Startup {
    /// Leaves an empty cluster when the flags name another.
    func leaveEmptyCluster(_ recovered: Recovered, in directory: RealDirectory) async throws(StartFailure) -> Recovered {
        guard options.membership.start == .all, let mistake = mistake(in: recovered) else { return recovered }
        log.notice("\(mistake). This member holds no data, so it is joining the cluster that the flag names")
        var identity = recovered.identity
        identity.cluster = 0
        identity.configuration = Bytes()
        // Term and vote stay. First the log goes, with its files, where a repair could find it.
        // After a crash between the two steps the cluster is still empty, and the next start leaves it.
        do throws(RecoveryFailure) {
            var remains = try Remains(directory)
            do { try remains?.emptyLog() } catch { throw .disk(error) }
        } catch {
            throw .recovery(error)
        }
        return try change(try await recover(directory), in: directory) { $0.write(token: 1, identity: identity) }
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

    /// Takes over a changed `--name`. The leader then publishes it, unless another member has it.
    func adoptName(_ recovered: Recovered, in directory: RealDirectory) async throws(StartFailure) -> Recovered {
        var identity = recovered.identity
        guard let name = options.name, name != identity.name else { return recovered }
        log.warning("renaming the member in \(options.dataDirectory) from '\(identity.name)' to '\(name)'")
        identity.name = name
        // A pledge was made under the old name.
        if recovered.bootstrap == nil { identity.cluster = 0 }
        return try await reading(directory) { [identity] files in
            try Storage.rewrite(recovered, in: files) { $0.write(token: 1, identity: identity) }
        }
    }

    /// etcd's operators restore on every member and keep their flags. With `swiftwater restore`, each would become a cluster of its own.
    func checkFirstStart(afterRestore recovered: Recovered) throws(StartFailure) {
        guard Restoring.isRestored(recovered.lastIndex), recovered.hardState == HardState(term: Restoring.term),
            !options.recovery.forcesNewCluster
        else { return }
        let (name, others) = (recovered.identity.name, peersInFlags(of: recovered.identity.name))
        // The native list is the same on every member, so they all agree on the first name. etcd's is only with `--bootstrap auto`.
        let shared = options.membership.start == .auto ? options.founders.map(\.name) : options.initialCluster.map(\.name)
        guard !others.isEmpty, shared.min() != name else { return }
        throw .identity(
            """
            \(options.dataDirectory) was restored as a new cluster of one, but the flags name other members (\(others.joined(separator: ", "))), \
            and restoring each would give separate clusters. Start one restored member with --force-new-cluster, and add the others with empty \
            directories. Under etcd's flags, you can instead run 'swiftwater etcd-snapshot', and restore its file on every member with etcdutl
            """)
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
        guard options.membership.start != .auto, !options.initialCluster.isEmpty, !configuration.members.isEmpty,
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
    /// Returns the disk once it holds the cluster and the first configuration. Nothing is said in their name before.
    func findCluster(
        for blank: Recovered, in directory: inout DataDirectory, at address: HostPort, _ server: GRPCServer, _ faults: Faults?
    ) async throws(StartFailure) -> Recovered {
        var recovered = blank
        progress.wait(for: "the other members")
        bootstrap = makeSearch(blank.identity, at: address)
        serveHello(on: server, faults)
        var probeAt = options.recovery.convertsEtcdData || options.listeners.hasPeerListener ? loop.now : .never
        while true {
            if loop.now >= probeAt {
                try await refuseEtcd(among: peersInFlags(of: blank.identity.name))
                probeAt = loop.now + .seconds(3)
            }
            if let pledged = bootstrap?.unsaved {
                recovered = try change(recovered, in: directory.files) { $0.write(token: 1, identity: pledged) }
                bootstrap?.didSave()
            }
            try await inspectEarlierData(in: directory)
            switch bootstrap?.result {
            case nil:
                for place in bootstrap?.questions(now: loop.now) ?? [] { ask(place, faults) }
                await pause()
            case .failure(let refusal): throw StartFailure(refusal)
            case .success(let found):
                let restored = bootstrap?.mustRestore == true ? try await restoreArchive(as: found.identity, in: directory) : nil
                bootstrap = nil
                server.withdraw(.hello)
                if let restored { return restored }
                let (members, state) = (found.configuration.summary, found.configuration.reservations.isEmpty ? "complete" : "founded")
                log.info(
                    "\(members.isEmpty ? "found the cluster" : "the cluster is \(state): \(members)")",
                    metadata: ["cluster": "\(found.cluster)"])
                return try await settle(recovered, as: found.identity, among: Array(contacts.values), in: &directory)
            }
        }
    }

    private func makeSearch(_ identity: Identity, at address: HostPort) -> any ClusterSearch {
        if let other = options.join {
            log.info("asking \(other) which cluster it belongs to")
            return Bootstrap(identity, at: address, joining: other, version: softwareVersion)
        }
        let others = options.founders.filter { $0.name != identity.name }
        if !others.isEmpty { log.info("waiting to meet \(others.map(\.name).joined(separator: ", "))") }
        guard options.membership.start != .all else {
            return Bootstrap(identity, at: address, with: options.initialCluster, version: softwareVersion)
        }
        let own = options.advertisement(of: identity.name, at: address)
        let founder = Founder(NamedAddress(name: identity.name, address: address), peerURLs: own.peerURLs)
        guard options.membership.start != .auto else {
            return AutoBootstrap(identity, as: founder, founders: options.founders, own, version: softwareVersion, now: loop.now)
        }
        return Rendezvous(identity, as: founder, among: others, clientURLs: own.clientURLs, token: own.token, version: softwareVersion)
    }

    /// Tells a new node what the flags say about itself and its peers.
    func prepareMembership(of node: inout Node, at address: HostPort) {
        let name = node.identity.name
        node.advertisement = options.advertisement(of: name, at: address)
        node.look(forPeersAt: options.founders.map(\.named))
        let contacts = options.founders.filter { $0.name != name }.flatMap(\.endpoints)
        if let other = options.join {
            node.claimReservation(through: [other.description])
        } else if options.membership.start == .auto {
            node.keepPlaceAutomatically(through: contacts)
        } else if options.membership.start != .all {
            node.claimReservation(through: contacts)
        }
    }

    private func ask(_ place: Int, _ faults: Faults?) {
        guard let bootstrap else { return }
        let contact = bootstrap.contact(place)
        guard faults?.admits(.hello, to: contact.name ?? "") ?? true else {
            return heard(.failure(CallFailure("no answer", isUndone: true)), from: place)
        }
        let hello = Wire.Codec().encode(bootstrap.hello(to: 0))
        OneCall.make(on: loop, to: contact.endpoint, by: options, .hello, hello, timeout: PeerConnection.helloTimeout) {
            result in
            self.assumeIsolated { startup in
                let isHeard = faults?.hears(contact.name ?? "") ?? true
                startup.heard(isHeard ? result.hello : .failure(CallFailure("no answer", isUndone: true)), from: place)
            }
        }
    }

    private func heard(_ answer: Result<Hello, CallFailure>, from place: Int) {
        if case .success(let hello) = answer { contacts[place] = hello }
        if let complaint = bootstrap?.heard(answer, from: place, now: loop.now) { log.warning("\(complaint)") }
    }

    /// Until the member knows its cluster it says who it is, and that everything else must wait.
    private func serveHello(on server: GRPCServer, _ faults: Faults?) {
        let codec = Wire.Codec()
        server.unknownMethod = Status(.unavailable, "this member has not joined a cluster yet: it is waiting for the other members")
        server.register(reading: Wire.Path.raftHello) { [self] call, span throws(Wire.DecodeFailure) in
            let peer = try codec.decodeHello(span)
            guard faults?.answersHello(of: peer.name) ?? true else { return }
            bootstrap?.greeted(by: peer)
            guard let answer = bootstrap?.hello(to: peer.from) else { return }
            call.reply(codec.encode(answer))
        }
    }
}

extension Recovered {
    /// Whether the member has neither voted nor heard from a leader.
    fileprivate var hasSeenNoElection: Bool { hardState.term == 0 && lastIndex == 0 }

    /// Whether the member's cluster has never had another member, nor a client that wrote or opened a session.
    fileprivate var isAloneAndEmpty: Bool {
        guard let bootstrap, snapshot == nil, firstIndex == 1, tail.count == Int(lastIndex.rawValue) else { return false }
        let all = [bootstrap] + configurations.map(\.configuration)
        return all.allSatisfy { $0.members.map(\.id) == [identity.member] && $0.reservations.isEmpty }
            && tail.allSatisfy { [.noOperation, .configuration, .featureLevel, .settings].contains($0.kind) }
    }
}
