import Base
import Consensus
import Health
import Node

// Begins and ends a `ClusterCheck`, and acts on what it finds.
extension Start {
    mutating func beginCheck(of summary: DataSummary) {
        guard let place else { preconditionFailure("a member listens before it asks the others") }
        var own = summary
        let recorded = own.configuration[own.id]
        if own.form == .intact { compareFlags(with: own, at: place) }
        if own.form == .damaged {
            own.hello.address = address(at: place, recorded: recorded)
            own.hello.version = settings.version
            place.advertisement.add(to: &own.hello)
        }
        let log = own.form == .intact ? log : nil
        own.copy.writtenMs = directory.segmentTimes.filter { log == nil || $0.number == log?.lastSegment }.map(\.modifiedMs).max() ?? 0
        own.copy.committed = max(own.copy.committed, directory.committed)
        // A repair may leave a last segment whose time is not known.
        let dataMs = max(directory.segmentTimes.map(\.modifiedMs).max() ?? 0, log?.lastWrite?.timeMs ?? 0)
        let outset = Evidence.Outset(
            at: now, wallMs: wallMs, process: dice.next(), owner: place.advertisement.owner, hasChosenCluster: history.hasChosenCluster,
            storedWrite: log.map { $0.lastWrite?.index ?? $0.unreadThrough } ?? own.heldThrough,
            dataMs: dataMs, joinedAt: directory.destination?.endpoint, address: place.address)
        var check = ClusterCheck(Evidence(own, record(of: own.cluster), log, outset, settings))
        if own.form == .etcd {
            check.conversion = phase.conversion
        } else if let recorded, recorded.address != place.listen.description, !history.hasChosenCluster {
            check.evidence.roster.askOwnFormerAddress(recorded.endpoint(at: recorded.address))
        }
        phase = .checking(check)
    }

    /// The data is about to change, and is checked again once it is loaded.
    mutating func endCheck() {
        if let record = phase.check?.evidence.record { directory.record = record }
        phase = .preparing
        show(nil)
    }

    mutating func judge(_ previous: ClusterCheck) {
        var check = previous
        orders += check.ask()
        let probe = check.conversion?.probe(check.evidence.roster, now: now)
        if probe != nil || check.evidence.isAskedToRebuild && !history.hasCancelledRebuild {
            phase = .checking(check)
            if let probe { agenda = [probe] } else { weighRebuild(check) }
            return
        }
        let own = check.evidence.own
        // A restored copy is what the operator asked for, so it never gives way.
        let outcome = check.conversion?.restore != nil ? .run : check.decide()
        for note in exchange(&check.notes, with: []) { report(note) }
        let unsaved = agenda.isEmpty ? check.evidence.takeUnsaved() : nil
        let goesOn = if case .run = outcome { true } else { false }
        let beginsRepair = goesOn && check.repair == .due
        if beginsRepair { check.repair = .running }
        phase = .checking(check)
        verdict = goesOn && own.form != .intact ? .wait : outcome
        switch outcome {
        case .refuse, .fail, .startOver: return
        case .wait, .hold, .run: if let unsaved { agenda = [.save(unsaved, .done)] }
        }
        if goesOn, own.form == .etcd {
            if agenda.isEmpty { convert(check) }
            return
        }
        showObstacle(of: check)
        if own.isAdmitted, directory.destination.take() != nil { agenda.append(.mark(nil, .done)) }
        if beginsRepair { orders.append(.repair) }
    }

    func recovery(by check: ClusterCheck) -> Recovery {
        Recovery(
            evidence: check.evidence, hasAskedEnough: check.rules.hasAskedEnough(check.evidence),
            isRepairing: check.repair != nil && mayRepair,
            hasRebuildFailed: history.rebuildFailure != nil)
    }

    private mutating func showObstacle(of check: ClusterCheck) {
        let own = check.evidence.own
        let isDecided = check.evidence.hasPassed || check.evidence.record.hold != nil
        let remedies = isDecided && (settings.isAutomatic || !own.wasRetired || isHeld) ? recovery(by: check).remedies : []
        let unenrolled = own.node.whyNotEnrolled.map { Obstacle(.noCluster, $0) }
        var obstacle = check.obstacle
        if settings.forcesNewCluster, !history.mustForce, !own.isLed {
            let note = """
                . --force-new-cluster is being ignored on \(own.name), because it acts only at the first start that has it. To force \
                again, first restart without it, or delete \(directory.forceMarker) and restart
                """
            obstacle.update { $0.text += note }
        }
        if obstacle == nil, !own.isLed, !remedies.isEmpty { obstacle = unenrolled ?? Obstacle(.noQuorum, "no leader is known") }
        if let failure = history.rebuildFailure { obstacle.update { $0.text += "; \(failure)" } }
        show(obstacle ?? unenrolled, remedies, for: check.evidence.cluster, isLogged: obstacle == nil && remedies.isEmpty)
    }
}
