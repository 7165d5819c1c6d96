import Base
import Consensus
import EtcdFiles
import Keyspace
import LogFormat
import Logging
import MemberFiles
import Node
import Server
import Start
import Storage
import Wire

// The disk work and the calls of a start on etcd's files.
extension Startup {
    var etcd: StoreConverter {
        guard let converter else { preconditionFailure("work on etcd's files was ordered before they were read") }
        return converter
    }

    func readEtcd(in directory: DataDirectory) async throws(StartFailure) -> EtcdData {
        progress.enter("reading etcd's log")
        converter = try await StoreConverter.open(directory.survey.etcd, options: options, progress: progress, log: log)
        var data = etcd.data
        data.path = directory.survey.etcd.path
        data.quota = options.safeQuota
        log.info(
            "found etcd's data in \(data.path)",
            metadata: ["id": "\(data.copy.member)", "last_term": "\(data.copy.end.term)", "last_index": "\(data.copy.end.index)"])
        return data
    }

    func survey(_ sources: [DownloadPlan.Source], _ header: Header) async -> [DownloadChoice.Offer] {
        let unknown = PlacedConfiguration(index: 0, configuration: Configuration(members: []))
        var offers: [DownloadChoice.Offer] = []
        for source in sources {
            guard case .holdings(let holdings)? = await fetch(.holdings(unknown), from: source, header) else { continue }
            offers.append((source.member, holdings))
        }
        return offers
    }

    /// False if the source stops sending.
    func download(by plan: DownloadPlan, into directory: DataDirectory) async throws(StartFailure) -> Bool {
        let identity = plan.identity
        try StartFailure.catching { try directory.record.begin(in: directory.files) }
        if let (base, state) = plan.snapshot {
            let snapshot = try StartFailure.catching { try FirstSnapshot(of: identity, at: base, state, in: directory.files) }
            let header = Header(cluster: identity.cluster, from: identity.member, to: 0)
            let fit = etcd.fit()
            var chain = SnapshotChain()
            while !chain.isAtEnd {
                guard case .snapshot(let piece)? = await fetch(.snapshot(base.index, offset: chain.offset), from: plan.source, header)
                else { return false }
                let chunks = chain.follow(piece)
                guard !chunks.isEmpty else { return false }
                if chain.offset > fit.loadableBytes { try etcd.check(fit, seen: (0, chain.offset)) }
                try StartFailure.catching { try snapshot.append(chunks) }
                progress.enter("downloading the converted store", bytes: chain.offset)
            }
            try StartFailure.catching { try snapshot.finish() }
            log.notice("downloaded etcd's converted data from \(plan.source.name) into \(directory.path)")
        } else {
            try options.checkFirstAddress(of: options.name ?? "n1")
            _ = try await create(Identity(member: MemberID(.random(in: 1 ... .max)), name: options.name ?? "n1"), in: directory.files)
        }
        try StartFailure.catching { try directory.commitConversion(claims: plan.claims.strings) }
        return true
    }

    private func fetch(_ fetch: Fetch, from source: DownloadPlan.Source, _ sender: Header) async -> Fetched? {
        let header = Header(cluster: sender.cluster, from: sender.from, to: source.member)
        return await withCheckedContinuation { continuation in
            OneCall.fetch(fetch, header, on: loop, at: source.endpoint, named: nil, by: options) { continuation.resume(returning: $0) }
        }
    }

    /// Probes in parallel.
    func refuseEtcd(among endpoints: [String]) async throws(StartFailure) {
        guard !endpoints.isEmpty else { return }
        let found: String? = await withCheckedContinuation { continuation in
            var left = endpoints.count
            var found = String?.none
            for endpoint in endpoints {
                EtcdProbe.ask(endpoint, by: options, on: loop) { isEtcd in
                    left = left - 1
                    found = found ?? (isEtcd ? endpoint : nil)
                    if left == 0 { continuation.resume(returning: found) }
                }
            }
        }
        if let found { throw .peerIsEtcd(found) }
    }
}
