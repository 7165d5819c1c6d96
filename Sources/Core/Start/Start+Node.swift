public import Archive
@_spi(Sabotage) public import Base
import Consensus
import LogFormat
public import Node
public import Replica
public import Storage

// Building the node, and acting on what `Vigil` finds.
extension Start {
    /// For `StartWork.load`. `httpAddress` is given the address at which the peers reach the member.
    public func makeNode(
        _ replica: consuming Replica, on writeAheadLog: consuming WriteAheadLog, limits: NodeLimits = NodeLimits(), features: [String] = [],
        httpAddress: (String) -> String? = { _ in nil }, now: Instant
    ) -> Node {
        guard let log, let place else { preconditionFailure("a node is built only on order") }
        let address = address(at: place, recorded: replica.configuration[log.identity.member])
        var node = Node(
            replica, on: writeAheadLog, identity: log.identity, address: address, httpAddress: httpAddress(address),
            version: settings.version, limits: limits, join: settings.join?.description, isLearner: settings.isLearner, now: now)
        node.advertisement = place.advertisement
        node.announcements = features + (RestoredCluster.isRestored(log.lastIndex) ? [Hello.restoredFeature] : [])
        node.look(forPeersAt: settings.founders.map(\.named))
        if let other = settings.join {
            node.claimReservation(through: [other.description])
        } else if isAutomatic {
            node.keepPlaceAutomatically(among: settings.founders)
        } else if settings.mode != .all {
            node.claimReservation(through: settings.founders.filter { $0.name != log.identity.name }.flatMap(\.endpoints))
        }
        return node
    }

    /// As the cluster knows it, unless `--advertise` or the list of `--bootstrap auto` says otherwise.
    private func address(at place: StartPlace, recorded: Configuration.Member?) -> String {
        guard let recorded, !place.isAdvertised else { return place.address.description }
        let listed = settings.founders.first { isAutomatic && $0.name == recorded.name && !$0.sharesAddress(with: recorded) }
        return listed?.address ?? recorded.address
    }

    mutating func loaded(_ node: NodeReport) {
        guard let log, let place else { return }
        compareFlags(with: node, at: place)
        var vigil = Vigil(
            settings, record(of: log.identity.cluster), log, node, isNew: hasChosenCluster, nonce: dice.next(), now: now, wallMs: wallMs)
        if let own = node.configuration[log.identity.member], own.address != place.listen.description, !hasChosenCluster {
            orders.append(vigil.lookForOriginal(at: own.endpoint(at: own.address)))
        }
        self.vigil = vigil
    }

    private mutating func compareFlags(with node: NodeReport, at place: StartPlace) {
        let (configuration, listed) = (node.configuration, settings.nativeList)
        if let own = configuration[node.hello.from], own.address == node.hello.address, HostPort(own.address)?.port != place.address.port {
            let remedy = own.peerURLs.isEmpty ? "set --advertise" : "run etcdctl member update"
            report(.warning("listening at \(place.address), but peers expect this member at \(own.address): \(remedy)"))
        }
        let isAlone = "is ignored: this member is a cluster of one and holds data"
        if let other = settings.join, configuration.members.map(\.id) == [node.hello.from] {
            report(.warning("--join \(other) \(isAlone). To join the other cluster, start it with an empty data directory"))
        }
        guard !isAutomatic, !listed.isEmpty, !configuration.members.isEmpty,
            let difference = Founders(listed).difference(from: Founders(configuration), there: "the cluster")
        else { return }
        guard configuration.members.count == 1, listed.count > 1 else {
            return report(
                .notice("this member already belongs to a cluster, so --initial-cluster is only used to find moved peers: \(difference)"))
        }
        report(
            .warning(
                """
                --initial-cluster \(isAlone). To keep the data, start the other members with --join and empty data directories. Otherwise \
                start this one with an empty data directory
                """))
    }

    mutating func judge() {
        guard var vigil, let log else { return }
        orders += vigil.ask(isForcing: force != nil)
        self.vigil = vigil
        if weighForce(vigil, log) { return }
        verdict = vigil.decide(waitsForAnswers: !hasChosenCluster || settings.force != nil)
        for note in vigil.takeNotes() { report(note) }
        switch verdict {
        case .wait, .hold, .run:
            let text = vigil.obstacle
            show(obstacle: text ?? vigil.node.whyNotEnrolled, isLogged: text == nil)
            if agenda.isEmpty, let record = vigil.takeUnsaved() { agenda = [.save(record)] }
        case .refuse, .fail, .startOver: break
        }
        self.vigil = vigil
    }

    // MARK: Beside the running node

    /// Call it once before the node's first step.
    public mutating func step(_ input: StartInput, beside node: inout Node) -> [StartOrder] {
        let report = NodeReport(node)
        vigil.update { $0.node = report }
        let orders = step(input)
        node.announcements = vigil?.announcing(node.announcements) ?? node.announcements
        return orders
    }

    public func instruct(_ archiver: inout Archiver) {
        guard let vigil else { return }
        (archiver.label.owner, archiver.mayWrite) = (vigil.owner, vigil.mayArchive)
        archiver.label.lineage.merge(vigil.record.lineage)
    }

    /// Names the other clusters that answer at the members' addresses, or count this member as theirs.
    public var rivals: String? { vigil?.rivals }
    /// Why an automatic restore would wait if all disks were lost now. Only a leader knows.
    public var restoreObstacle: String? { vigil?.restoreObstacle }
}
