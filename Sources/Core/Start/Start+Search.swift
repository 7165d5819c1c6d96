import Archive
@_spi(Sabotage) import Base
import Consensus
import LogFormat
import Node

/// A member's search for its first cluster.
struct Search: Sendable {
    var method: any ClusterSearch
    /// The latest answer from each contact.
    var answers: [(place: Int, hello: Hello)] = []
    var probeAt: Instant
}

extension Start {
    /// Nothing is said in the cluster's name before the disk holds it.
    mutating func findCluster(for identity: Identity) {
        guard let place else { preconditionFailure("a member listens before it looks for its cluster") }
        guard let current = search else {
            search = Search(method: method(for: identity, at: place), probeAt: settings.mayMeetEtcd ? now : .never)
            return agenda = [.checkFirstFlags(identity.name)]
        }
        if now >= current.probeAt {
            search.update { [now] in $0.probeAt = now + .seconds(3) }
            return agenda = [.refuseEtcd(settings.peers(of: identity.name))]
        }
        if let pledged = current.method.unsaved { return agenda = [.rewrite(pledged)] }
        let owner = sabotage == .restoresForeignTimeline ? nil : place.advertisement.owner
        if current.method.needsInspection(now: now) { return agenda = [.inspect(owner: owner)] }
        switch current.method.result {
        case nil:
            for place in search?.method.questions(now: now) ?? [] {
                let (name, endpoint) = current.method.contact(place)
                orders.append(.greet(StartCall(name: name, endpoint: endpoint, place: place), current.method.hello(to: 0)))
            }
        case .failure(let refusal): verdict = .refuse(refusal)
        case .success(let found):
            (search, hasChosenCluster) = (nil, true)
            show(obstacle: nil)
            guard !current.method.mustRestore else {
                report(.warning("every member is empty: restoring the cluster from \(settings.archive ?? "the archive")"))
                return agenda = [.restore(found.identity, owner: owner)]
            }
            settle(in: found, among: current.answers.map(\.hello))
        }
    }

    private mutating func settle(in found: Bootstrap.Found, among peers: [Hello]) {
        let (members, state) = (found.configuration.summary, found.configuration.reservations.isEmpty ? "complete" : "founded")
        report(.info(members.isEmpty ? "found the cluster" : "the cluster is \(state): \(members)", cluster: found.cluster))
        var record = StartRecord(cluster: found.cluster)
        let earlier = peers.filter { $0.cluster == found.cluster }.map { Testimony($0, at: $0.name) }
        if earlier.isEmpty, isAutomatic { record.lineage.begin(atMs: wallMs) }
        for known in earlier.compactMap(\.record) { record.lineage.merge(known.lineage) }
        directory.record = record
        agenda = [.settle(found.identity, among: peers)] + (record.lineage == Lineage() ? [] : [.save(record)])
    }

    private mutating func method(for identity: Identity, at place: StartPlace) -> any ClusterSearch {
        let (own, version) = (place.advertisement, settings.version)
        if let other = settings.join {
            report(.info("asking \(other) which cluster it belongs to"))
            return Bootstrap(identity, at: place.address, joining: other, version: version)
        }
        let others = settings.founders.filter { $0.name != identity.name }
        if !others.isEmpty { report(.info("waiting to meet \(others.map(\.name).joined(separator: ", "))")) }
        let founder = Founder(NamedAddress(name: identity.name, address: place.address), peerURLs: own.peerURLs)
        switch settings.mode {
        case .all: return Bootstrap(identity, at: place.address, with: settings.nativeList, version: version)
        case .auto:
            var search = AutoBootstrap(identity, as: founder, founders: settings.founders, own, version: version, now: now)
            search.limits = settings.limits.search
            return search
        case .majority, .existing:
            var search = Rendezvous(identity, as: founder, among: others, clientURLs: own.clientURLs, token: own.token, version: version)
            search.limits = settings.limits.search
            return search
        }
    }

    mutating func heard(_ answer: Result<Hello, CallFailure>, from place: Int) {
        if case .success(let hello) = answer { search.update { $0.answers = $0.answers.filter { $0.place != place } + [(place, hello)] } }
        if let complaint = search?.method.heard(answer, from: place, now: now) { show(obstacle: complaint) }
    }

    mutating func inspected(_ contents: ArchiveContents, setAside folder: String?) {
        let url = settings.archive ?? ""
        let found: AutoBootstrap.EarlierData =
            switch contents {
            case .nothing:
                folder.map {
                    .blocking("\($0) may hold the last copy of an earlier cluster's data. Restore it, or delete it to start without data")
                } ?? .nothing
            case .missing: .blocking("the archive \(url) does not exist. Mount it, or create the directory for a new cluster")
            case .data where !settings.restoresArchive:
                .blocking(
                    "every member is empty, but the archive \(url) holds data. Set --archive-restore to restore it, or name another "
                        + "archive to start without data")
            case .data(let error?), .unreadable(let error): .blocking("cannot use the archive \(url): \(error)")
            case .data(nil): .restorable
            }
        if let complaint = search?.method.inspected(found, now: now) { show(obstacle: complaint) }
    }
}
