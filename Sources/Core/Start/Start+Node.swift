public import Archive
@_spi(Sabotage) public import Base
public import Consensus
import LogFormat
public import Node
public import Replica
public import Storage

// Building the node, and acting on what `ClusterCheck` finds.
extension Start {
    /// For `StartWork.load`. `httpAddress` is given the address at which the peers reach the member.
    public func makeNode(
        _ replica: consuming Replica, on writeAheadLog: consuming WriteAheadLog, limits: NodeLimits = NodeLimits(),
        features: HelloFeatures = HelloFeatures(), httpAddress: (String) -> String? = { _ in nil }, now: Instant
    ) -> Node {
        guard let log, let place else { preconditionFailure("a node is built only on order") }
        let address = address(at: place, recorded: replica.configuration[log.identity.member])
        let destination = directory.destination.flatMap { $0.cluster == log.identity.cluster && !isAutomatic ? $0 : nil }
        let join = destination?.endpoint ?? settings.join?.description
        var node = Node(
            replica, on: writeAheadLog, identity: log.identity, address: address, httpAddress: httpAddress(address),
            version: settings.version, limits: limits, join: join, isLearner: destination?.role?.isLearner ?? settings.isLearner, now: now)
        node.advertisement = place.advertisement
        node.sharesPortWithClients = !settings.hasPeerListener
        node.announcements = features
        node.announcements.role = directory.destination?.role
        if RestoredCluster.isRestored(log.lastIndex) { node.announcements.isRestored = true }
        node.look(forPeersAt: settings.founders.map(\.named))
        if let join {
            node.claimReservation(through: [join])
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

    mutating func beginCheck(of summary: DataSummary) {
        guard let place else { preconditionFailure("a member listens before it asks the others") }
        var own = summary
        let recorded = own.configuration[own.id]
        switch own.form {
        case .intact:
            compareFlags(with: own, at: place)
            conversion = nil
        case .damaged:
            own.hello.address = address(at: place, recorded: recorded)
            own.hello.version = settings.version
            place.advertisement.add(to: &own.hello)
        case .etcd: break
        }
        let segments = directory.segmentTimes.filter { own.form != .intact || $0.number == log?.lastSegment }
        own.copy.writtenMs = segments.map(\.modifiedMs).max() ?? 0
        own.copy.committed = max(own.copy.committed, directory.committed)
        var begun = ClusterCheck(
            settings, record(of: own.cluster), own, own.form == .intact ? log : nil, owner: place.advertisement.owner,
            isNew: hasChosenCluster, process: dice.next(), now: now, wallMs: wallMs)
        begun.forceMarker = directory.forceMarker
        begun.joinedAt = directory.destination?.endpoint
        if let recorded, recorded.address != place.listen.description, !hasChosenCluster, own.form != .etcd {
            begun.roster.askOwnFormerAddress(recorded.endpoint(at: recorded.address))
        }
        check = begun
    }

    /// The data is about to change, and is checked again once it is loaded.
    mutating func endCheck() {
        if let record = check.take()?.record { directory.record = record }
        show(obstacle: nil)
    }

    private mutating func compareFlags(with node: DataSummary, at place: StartPlace) {
        let configuration = node.configuration
        let listed = settings.nativeList
        if let own = configuration[node.hello.from], own.address == node.hello.address, HostPort(own.address)?.port != place.address.port {
            let remedy = own.peerURLs.isEmpty ? "set --advertise" : "run etcdctl member update"
            report(.warning("listening at \(place.address), but peers expect this member at \(own.address): \(remedy)"))
        }
        // The remedy says how the others join a cluster that was recovered.
        guard record(of: node.cluster).lineage.ancestors.isEmpty, settings.followCode?.cluster != node.cluster else { return }
        let isAlone = "is ignored: this member is a cluster of one and holds data"
        if let other = settings.join, configuration.members.map(\.id) == [node.hello.from] {
            report(
                .warning(
                    "--join \(other) \(isAlone). To join the other cluster, move its data aside and start it with an empty data directory"))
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
                move this one's data aside, and start it with an empty data directory
                """))
    }

    mutating func judge() {
        guard var current = check else { return }
        current.isRepairing = mayRepair
        current.hasRebuildFailed = rebuildFailure != nil
        orders += current.ask()
        check = current
        if let probe = conversion?.probe(current.roster, now: now) {
            agenda = [probe]
            return
        }
        if weighRebuild(current) { return }
        // A restored copy is what the operator asked for, so it never gives way.
        let outcome = conversion?.restore != nil ? .run : current.decide(waitsForAnswers: !hasChosenCluster || settings.forcesNewCluster)
        for note in current.takeNotes() { report(note) }
        let unsaved = agenda.isEmpty ? current.takeUnsaved() : nil
        check = current
        let goesOn = if case .run = outcome { true } else { false }
        verdict = goesOn && current.own.form != .intact ? .wait : outcome
        switch outcome {
        case .wait, .hold, .run:
            if let unsaved { agenda = [.save(unsaved, .done)] }
            if goesOn, current.own.form == .etcd {
                if agenda.isEmpty { convert(current) }
                return
            }
            showObstacle(of: current)
            if current.own.isAdmitted, directory.destination.take() != nil { agenda.append(.mark(nil, .done)) }
        case .refuse, .fail, .startOver: break
        }
        guard goesOn, repair == .due else { return }
        repair = .running
        orders.append(.repair)
    }

    private mutating func showObstacle(of check: ClusterCheck) {
        let isDecided = check.hasPassed || check.record.hold != nil
        let remedies = isDecided && (isAutomatic || !check.own.wasRetired || isHeld) ? check.remedies : []
        var cause = check.obstacle(ignoresForce: !mustForce)
        if cause == nil, !check.own.isLed, !remedies.isEmpty { cause = check.own.whyNotEnrolled ?? "no leader is known" }
        guard let cause else { return show(obstacle: check.own.whyNotEnrolled, remedies, isLogged: remedies.isEmpty) }
        show(obstacle: rebuildFailure.map { "\(cause); \($0)" } ?? cause, remedies)
    }

    // MARK: Beside the running node

    /// Call it once before the node's first step.
    public mutating func step(_ input: StartInput, beside node: inout Node) -> [StartOrder] {
        let summary = DataSummary(node)
        check.update {
            $0.wallMs = input.wallMs
            $0.follow(summary)
        }
        let orders = step(input)
        check?.announce(in: &node.announcements)
        return orders
    }

    public func instruct(_ archiver: inout Archiver) {
        guard let check else { return }
        archiver.label.owner = check.owner
        archiver.mayWrite = check.mayArchive
        archiver.label.lineage.merge(check.record.lineage)
    }
}
