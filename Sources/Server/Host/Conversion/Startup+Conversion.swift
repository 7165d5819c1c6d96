import Base
import Consensus
import EtcdFiles
import EventLoop
import GRPC
import Keyspace
import LogFormat
import Logging
import Node
import Wire

// A start on etcd's files: `CopyChoice` decides, and this carries its calls.
extension Startup {
    private typealias Answer = (endpoint: String, result: Result<Hello, CallFailure>)

    /// Returns when the directory holds the converted store, or this member is to join with an empty one.
    func convert(_ record: ConversionRecord, at address: HostPort, on server: GRPCServer) async throws(StartFailure) {
        server.unknownMethod = Status(.unavailable, "this member is converting etcd's data, or waiting for the other members to start")
        progress.enter("reading etcd's log")
        let converter = try await StoreConverter.open(record, options: options, progress: progress, log: log)
        let (own, membership, cluster) = (converter.copy, converter.source.membership, converter.source.log.cluster)
        log.info(
            "found etcd's data in \(record.folder.path)",
            metadata: ["id": "\(own.member)", "last_term": "\(own.end.term)", "last_index": "\(own.end.index)"])
        if options.recovery.forcesNewCluster, membership.members.map(\.id) != [own.member] {
            guard membership[own.member] != nil else { throw notAMember }
            let alone = try Configuration(membership, convertedBy: own.member).reduced(to: own.member)
            let forced = ClusterID(UInt64.random(in: 1 ... .max))
            try await converter.convert(as: ConversionOrigin(end: own.end, compared: []), alone, cluster: forced)
            return log.noteForced(forced)
        }
        let hello = Hello(
            cluster: 0, from: own.member, to: 0, features: [ConversionClaim.holds(own).feature(in: cluster)], name: converter.name,
            address: address.description, configuration: nil, version: softwareVersion)
        server.register(reading: Wire.Path.raftHello) { call, _ throws(Wire.DecodeFailure) in call.reply(Wire.Codec().encode(hello)) }
        var reportAt = loop.now + .seconds(1)
        while let obstacle = try await tryConversion(converter, hello) {
            if loop.now >= reportAt {
                log.warning("\(obstacle)")
                reportAt = loop.now + .seconds(10)
            }
            for _ in 0..<15 { await pause() }
        }
        server.withdraw(.hello)
    }

    private var notAMember: StartFailure {
        .identity("the etcd member in \(options.dataDirectory) is not in its cluster's member list. Add it again, with an empty directory")
    }

    /// Asks every peer once. Returns what this member is waiting for, or nil when it is done.
    private func tryConversion(_ converter: StoreConverter, _ hello: Hello) async throws(StartFailure) -> String? {
        progress.wait(for: "the other members, to convert etcd's data")
        let (own, membership, cluster) = (converter.copy, converter.source.membership, converter.source.log.cluster)
        let known = membership.members.filter { $0.id != own.member }.flatMap(\.peerURLs)
        // The flags may name peers that a lagging log does not.
        let hinted = own.awaited == [own.member] ? [] : peersInFlags(of: converter.name).filter { !known.contains($0) }
        let answers = await greet(known + hinted, with: hello)
        try await refuseEtcd(among: answers.filter { (try? $0.result.get()) == nil }.map(\.endpoint))
        let claims = answers.compactMap { endpoint, result -> (member: MemberID, claim: ConversionClaim, endpoint: String)? in
            guard let peer = try? result.get(), peer.cluster == 0 || peer.cluster == cluster else { return nil }
            return ConversionClaim(features: peer.features, in: cluster).map { (peer.from, $0, endpoint) }
        }
        switch CopyChoice(own: own).decide(claims.map { ($0.member, $0.claim) }) {
        case .waitForAnswers(let missing):
            return """
                waiting for \(missing.compactMap { membership[$0] }.map { describe($0, answers) }.joined(separator: " and ")) before \
                converting etcd's data. To go on without a member, remove it under etcd first; or start the member with the highest \
                last_term, then last_index (here \(own.end.term), \(own.end.index)) with --force-new-cluster, and add the others again
                """
        case .waitForConversion: return "waiting for the member with the most advanced copy of etcd's data to convert it"
        case .convert(let origin):
            try await converter.convert(
                as: origin, Configuration(membership, convertedBy: own.member, holders: claims.map(\.member)), cluster: cluster)
        case .convertRestored:
            try await converter.convert(as: nil, Configuration(membership, convertedBy: own.member, holders: own.awaited), cluster: cluster)
        case .download(let peer, let origin):
            let endpoint = claims.first { $0.member == peer }?.endpoint ?? ""
            guard try await download(from: peer, at: endpoint, converter) else { return "cannot download the store from \(endpoint) yet" }
            try StartFailure.catching { try converter.commit(.converted(origin)) }
        case .refuseNewer(let peer):
            throw .identity(
                """
                etcd has run on \(converter.record.folder.path) since \(membership[peer]?.name ?? "\(peer)") was converted, so joining it \
                would lose writes. To use etcd's data, stop the converted members and move everything but 'member' out of their data \
                directories; to use theirs, replace this member
                """)
        case .refuseUnrestored:
            throw .identity("the other members were restored from a snapshot, and \(options.dataDirectory) was not: restore it too")
        }
        return nil
    }

    private func describe(_ member: EtcdMembership.Member, _ answers: [Answer]) -> String {
        let answer = answers.first { member.peerURLs.contains($0.endpoint) }
        let reason =
            if case .failure(let failure)? = answer?.result { failure.reason } else { "it has no copy of this cluster's etcd data" }
        return "\(member.name.isEmpty ? "\(member.id)" : member.name) at \(answer?.endpoint ?? "no address") (\(reason))"
    }

    // MARK: Downloading

    /// Copies a converted member's snapshot, so that this member never votes or serves without the data. False: the peer did not send it.
    private func download(from peer: MemberID, at endpoint: String, _ converter: StoreConverter) async throws(StartFailure) -> Bool {
        let (record, header) = (converter.record, Header(cluster: converter.source.log.cluster, from: converter.copy.member, to: peer))
        let unknown = PlacedConfiguration(index: 0, configuration: Configuration(members: []))
        guard case .holdings(let holdings)? = await fetch(.holdings(unknown), header, at: endpoint), let base = holdings.snapshots.max(),
            base.index > 0, base.term <= holdings.term, holdings.committed < .last, base.index < .last
        else { return false }
        let configuration = holdings.configuration.configuration
        guard configuration[header.from] != nil else {
            guard configuration.reservations.contains(where: { $0.id == header.from }) else { throw notAMember }
            try StartFailure.catching { try record.begin() }
            return true
        }
        // This member may have taken part before, if its converted files were deleted. So it casts no vote in the current term, and none
        // for a log that lacks what is committed.
        var state = HardState(term: holdings.term, votedFor: header.from)
        if let stretch = holdings.stretches.last(where: { $0.first <= holdings.committed }) {
            state.lostThrough = LogPosition(index: holdings.committed, term: min(stretch.term, holdings.term))
        }
        let identity = Identity(
            member: header.from, name: converter.name, cluster: header.cluster, configuration: unknown.configuration.encode())
        let snapshot = try StartFailure.catching {
            try record.begin()
            return try FirstSnapshot(of: identity, at: base, state, in: record.directory)
        }
        var chain = SnapshotChain()
        while !chain.isAtEnd {
            guard case .snapshot(let piece)? = await fetch(.snapshot(base.index, offset: chain.offset), header, at: endpoint) else {
                return false
            }
            let chunks = chain.follow(piece)
            guard !chunks.isEmpty else { return false }
            try converter.checkFits(storeBytes: chain.offset)
            try StartFailure.catching { try snapshot.append(chunks) }
            progress.enter("downloading the converted store", bytes: chain.offset)
        }
        try StartFailure.catching { try snapshot.finish() }
        log.notice("downloaded etcd's converted data from \(endpoint). \(record.folder.path) is unchanged, and will not receive new writes")
        return true
    }

    // MARK: Calls

    func peersInFlags(of name: String) -> [String] {
        options.founders.filter { $0.name != name }.map(\.endpoint) + (options.join.map { [$0.description] } ?? [])
    }

    func refuseEtcd(among endpoints: [String]) async throws(StartFailure) {
        let answers: [(String, Bool)] = await ask(endpoints) { EtcdProbe.ask($0, by: options, on: loop, then: $1) }
        if let (endpoint, _) = answers.first(where: \.1) { throw .peerIsEtcd(endpoint) }
    }

    private func greet(_ endpoints: [String], with hello: Hello) async -> [Answer] {
        let message = Wire.Codec().encode(hello)
        return await ask(endpoints) { endpoint, done in
            OneCall.make(on: loop, to: endpoint, by: options, .hello, message, timeout: PeerConnection.helloTimeout) { done($0.hello) }
        }
    }

    private func fetch(_ fetch: Fetch, _ header: Header, at endpoint: String) async -> Fetched? {
        await withCheckedContinuation { continuation in
            OneCall.fetch(fetch, header, on: loop, at: endpoint, named: nil, by: options) { continuation.resume(returning: $0) }
        }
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
