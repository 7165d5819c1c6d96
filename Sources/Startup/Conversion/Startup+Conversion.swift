import Base
import Consensus
import EtcdFiles
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Platform
import Server
import Start
import Wire

// A start on etcd's files: `CopyChoice` decides, and this carries its calls.
extension Startup {
    struct Answer {
        let endpoint: String
        let result: Result<Hello, CallFailure>

        var hello: Hello? { try? result.get() }
    }

    private static let converting = "this member is converting etcd's data, or waiting for the other members to start"

    /// Returns when the directory holds the converted store, or this member is to join with an empty one.
    func convert(_ directory: inout DataDirectory, at address: HostPort, isForced: Bool, on server: GRPCServer) async throws(StartFailure) {
        server.unknownMethod = Status(.unavailable, Self.converting)
        progress.enter("reading etcd's log")
        let converter = try await StoreConverter.open(directory.survey.etcd, options: options, progress: progress, log: log)
        let (own, membership, cluster) = (converter.copy, converter.source.membership, converter.source.log.cluster)
        log.info(
            "found etcd's data in \(directory.survey.etcd.path)",
            metadata: ["id": "\(own.member)", "last_term": "\(own.end.term)", "last_index": "\(own.end.index)"])
        if membership.removed.contains(own.member), !isForced { throw removal() }
        let (isAlone, isRestored) = (membership.members.map(\.id) == [own.member], CopyChoice(own: own).isRestored)
        // Members of the old cluster may still run, so the cluster gets a new id.
        if isAlone ? isRestored : isForced {
            guard membership[own.member] != nil else { throw notAMember }
            let all = try Configuration(membership, convertedBy: own.member)
            let (origin, new) = (ConversionOrigin(end: own.end, compared: []), ClusterID.drawn())
            try await converter.convert(as: .chosen(origin), isAlone ? all : all.reduced(to: own.member), cluster: new, into: directory)
            if !isAlone { log.noteForced(new) }
            return
        }
        let features = [ConversionClaim.holds(own).feature(in: cluster), "\(Hello.largerQuotaFeature)\(options.safeQuota)"]
        let hello = Hello(
            cluster: 0, from: own.member, to: 0, features: features, name: converter.name, address: address.description, configuration: nil,
            version: softwareVersion)
        if isRestored { return try await convertRestored(converter, hello, into: directory, on: server) }
        server.register(reading: Wire.Path.raftHello) { call, _ throws(Wire.DecodeFailure) in call.reply(Wire.Codec().encode(hello)) }
        try await retry { () async throws(StartFailure) in try await tryConversion(converter, hello, into: &directory) }
        server.withdraw(.hello)
    }

    /// Repeats `attempt` for as long as it returns an obstacle, which is logged now and then.
    func retry(_ attempt: () async throws(StartFailure) -> String?) async throws(StartFailure) {
        var reportAt = loop.now + .seconds(1)
        while let obstacle = try await attempt() {
            progress.explain(obstacle)
            listening.server.unknownMethod = Status(.unavailable, "\(Self.converting): \(obstacle)")
            if loop.now >= reportAt {
                log.warning("\(obstacle)")
                reportAt = loop.now + .seconds(10)
            }
            for _ in 0..<15 { await pause() }
        }
    }

    private func removal() -> StartFailure {
        log.noteRemoval()
        return notAMember
    }

    var notAMember: StartFailure {
        .identity("the etcd member in \(options.dataDirectory) is not in its cluster's member list. Add it again, with an empty directory")
    }

    /// Asks every peer once. Returns what this member is waiting for, or nil when it is done.
    private func tryConversion(_ converter: StoreConverter, _ hello: Hello, into directory: inout DataDirectory) async throws(StartFailure)
        -> String?
    {
        progress.wait(for: "the other members, to convert etcd's data")
        let (own, membership, cluster) = (converter.copy, converter.source.membership, converter.source.log.cluster)
        let known = membership.members.filter { $0.id != own.member }.flatMap(\.peerURLs)
        // The flags may name peers that a lagging log does not.
        let hinted = own.awaited == [own.member] ? [] : options.startSettings.peers(of: converter.name).filter { !known.contains($0) }
        let answers = try await greet(known + hinted, with: hello)
        try checkBelongs(converter, answers)
        let claims = answers.compactMap(\.hello).compactMap { peer -> (hello: Hello, claim: ConversionClaim)? in
            guard peer.cluster == 0 || peer.cluster == cluster else { return nil }
            return ConversionClaim(features: peer.features, in: cluster).map { (peer, $0) }
        }
        switch CopyChoice(own: own).decide(claims.map { ($0.hello.from, $0.claim) }) {
        case .waitForAnswers(let missing):
            let states = missing.compactMap { membership[$0] }.map {
                describe($0, answers) { _ in "it has no copy of this cluster's etcd data" }
            }
            return """
                waiting for \(states.joined(separator: " and ")) before \
                converting etcd's data. To go on without a member, remove it under etcd first; or start the member with the highest \
                last_term, then last_index (here \(own.end.term), \(own.end.index)) with --force-new-cluster, and add the others again
                """
        case .waitForConversion: return "waiting for the member with the most advanced copy of etcd's data to convert it"
        case .convert(let origin):
            if let older = claims.first(where: { $0.hello.featureLevel < .newest })?.hello {
                return "waiting for \(older.name) to run this version, before converting etcd's data: it runs \(older.version)"
            }
            let configuration = try Configuration(membership, convertedBy: own.member, holders: claims.map(\.hello.from))
            try await converter.convert(as: .chosen(origin), configuration, cluster: cluster, beside: claims.map(\.hello), into: directory)
        case .download(_, let origin):
            if let obstacle = try await download(among: answers, converter, into: &directory) { return obstacle }
            try StartFailure.catching { try directory.commitConversion(claims: converter.claims(.chosen(origin))) }
        case .refuseNewer(let peer):
            throw .identity(
                """
                etcd has run on \(directory.survey.etcd.path) since \(membership[peer]?.name ?? "\(peer)") was converted, so joining it \
                would lose writes. To use etcd's data, stop the converted members, and start this one with --force-new-cluster; \
                to use theirs, replace this member
                """)
        case .refuseUnrestored: return "the other members were restored from a snapshot, and this one was not: restore it too"
        }
        return nil
    }

    /// Throws if the cluster has gone on without this member.
    private func checkBelongs(_ converter: StoreConverter, _ answers: [Answer]) throws(StartFailure) {
        let (cluster, voters) = (converter.source.log.cluster, converter.source.membership.members.filter { !$0.isLearner })
        if answers.contains(where: { $0.hello?.cluster == cluster && $0.hello?.isReceiverRemoved == true }) { throw removal() }
        let ofVoters = answers.filter { voters.flatMap(\.peerURLs).contains($0.endpoint) }.compactMap(\.hello)
        guard let successor = cluster.successor(among: ofVoters, quorum: voters.count / 2 + 1) else { return }
        log.noteReplacement(by: successor)
        throw .identity("the other members were restored from a snapshot, and \(options.dataDirectory) was not: restore it too")
    }

    func describe(_ member: EtcdMembership.Member, _ answers: [Answer], state: (Hello) -> String) -> String {
        let answer = answers.first { member.peerURLs.contains($0.endpoint) }
        let reason = if case .failure(let failure)? = answer?.result { failure.reason } else { answer?.hello.map(state) ?? "not asked" }
        return "\(member.name.isEmpty ? "\(member.id)" : member.name) at \(answer?.endpoint ?? "no address") (\(reason))"
    }

    // MARK: Calls

    func refuseEtcd(among endpoints: [String]) async throws(StartFailure) {
        let answers: [(String, Bool)] = await ask(endpoints) { EtcdProbe.ask($0, by: options, on: loop, then: $1) }
        if let (endpoint, _) = answers.first(where: \.1) { throw .peerIsEtcd(endpoint) }
    }

    /// Throws if a peer is a running etcd.
    func greet(_ endpoints: [String], with hello: Hello) async throws(StartFailure) -> [Answer] {
        let message = Wire.Codec().encode(hello)
        let answers = await ask(endpoints) { endpoint, done in
            OneCall.make(on: loop, to: endpoint, by: options, .hello, message, timeout: options.peerTimeouts.answer) { done($0.hello) }
        }.map(Answer.init)
        try await refuseEtcd(among: answers.filter { $0.hello == nil }.map(\.endpoint))
        return answers
    }

    /// Makes the calls in parallel, and waits for all of them.
    private func ask<Reply: Sendable>(_ endpoints: [String], _ call: (String, @escaping (Reply) -> Void) -> Void) async -> [(String, Reply)]
    {
        guard !endpoints.isEmpty else { return [] }
        return await withCheckedContinuation { continuation in
            var replies: [(String, Reply)] = []
            for endpoint in endpoints {
                call(endpoint) {
                    replies.append((endpoint, $0))
                    if replies.count == endpoints.count { continuation.resume(returning: replies) }
                }
            }
        }
    }
}
