import Base
import Consensus
import EtcdFiles
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Server
import Storage

extension Startup {
    /// Copies a converted member's snapshot, so that this member never votes or serves without the data. Returns the obstacle, if any.
    func download(
        among answers: [Answer], _ converter: StoreConverter, into directory: inout DataDirectory
    ) async throws(StartFailure) -> String? {
        let (own, cluster, hellos) = (converter.copy.member, converter.source.log.cluster, answers.compactMap(\.hello))
        let unknown = PlacedConfiguration(index: 0, configuration: Configuration(members: []))
        let told = hellos.filter { $0.cluster == cluster }.compactMap(\.configuration)
        let known = (told.max { $0.index < $1.index } ?? unknown).configuration
        func fetch(_ fetch: Fetch, from id: MemberID) async -> Fetched? {
            let endpoint = answers.first { $0.hello?.from == id }?.endpoint ?? known[id]?.endpoint ?? ""
            return await self.fetch(fetch, Header(cluster: cluster, from: own, to: id), at: endpoint)
        }
        let unconverted = hellos.filter { $0.cluster == 0 && ConversionClaim(features: $0.features, in: cluster) != nil }.map(\.from)
        var (offers, silent) = ([DownloadChoice.Offer](), [String]())
        for member in known.members where member.id != own && !unconverted.contains(member.id) {
            if case .holdings(let holdings)? = await fetch(.holdings(unknown), from: member.id) {
                offers.append((member.id, holdings))
            } else {
                silent.append(member.name)
            }
        }
        guard let (source, state) = DownloadChoice(member: own).decide(offers, unconverted: unconverted) else {
            return "waiting for a leader or for every voter, before downloading the converted store. No answer from: "
                + silent.joined(separator: ", ")
        }
        let name = known[source.member]?.name ?? ""
        let failure = "cannot download the store from \(name) yet"
        guard let base = source.holdings.snapshots.max(), base.index > 0, state.lostThrough.index < .last, base.index < .last else {
            return failure
        }
        let configuration = source.holdings.configuration.configuration
        guard configuration[own] != nil || configuration[reserved: own] != nil else { throw notAMember }
        try StartFailure.catching {
            if DirectoryLayout(joining: cluster, among: hellos) == .flat { try directory.flatten(as: nil) }
            try directory.record.begin(in: directory.files)
        }
        guard configuration[own] != nil else {
            try options.checkFirstAddress(of: options.name ?? "n1")
            _ = try await create(Identity(member: MemberID(.random(in: 1 ... .max)), name: options.name ?? "n1"), in: directory.files)
            return nil
        }
        let identity = Identity(member: own, name: converter.name, cluster: cluster, configuration: unknown.configuration.encode())
        let snapshot = try StartFailure.catching { try FirstSnapshot(of: identity, at: base, state, in: directory.files) }
        let loadableBytes = converter.fit().loadableBytes
        var chain = SnapshotChain()
        while !chain.isAtEnd {
            guard case .snapshot(let piece)? = await fetch(.snapshot(base.index, offset: chain.offset), from: source.member) else {
                return failure
            }
            let chunks = chain.follow(piece)
            guard !chunks.isEmpty else { return failure }
            if chain.offset > loadableBytes { try converter.check(converter.fit(), seen: (0, chain.offset)) }
            try StartFailure.catching { try snapshot.append(chunks) }
            progress.enter("downloading the converted store", bytes: chain.offset)
        }
        try StartFailure.catching { try snapshot.finish() }
        log.notice("downloaded etcd's converted data from \(name) into \(directory.path)")
        return nil
    }

    private func fetch(_ fetch: Fetch, _ header: Header, at endpoint: String) async -> Fetched? {
        await withCheckedContinuation { continuation in
            OneCall.fetch(fetch, header, on: loop, at: endpoint, named: nil, by: options) { continuation.resume(returning: $0) }
        }
    }
}
