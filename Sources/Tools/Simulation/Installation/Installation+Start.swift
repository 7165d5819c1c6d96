import Archive
@_spi(Sabotage) import Base
import Consensus
import Keyspace
import LogFormat
@_spi(Sabotage) import Node
import Replica
@_spi(Sabotage) import Start
import Storage

// Carries out the orders of `Start`, as the daemon's `StartRunner` and `Startup` do.
extension Installation {
    func enable(_ machine: Machine) {
        machine.isEnabled = true
        start(machine)
    }

    func start(_ machine: Machine) {
        guard machine.isEnabled, !machine.isUp else { return }
        (machine.start, machine.startedAt) = (Start(settings(of: machine), seed: dice.next()), now)
        (machine.othersAtStart, machine.forceAtStart) = (machine.others, machine.force)
        if kind == .mishandled, isStormy { machine.resolvesAt = now + .milliseconds(dice.next(below: 3_000)) }
        poll(machine)
    }

    private func settings(of machine: Machine) -> StartSettings {
        var settings = StartSettings()
        settings.mode = machine.mode ?? (isAutomatic ? .auto : machine.token == nil ? .existing : .majority)
        settings.founders = (machine.others + [machine.listing]).map { settings.mode == .all ? Founder($0.named) : $0 }
        (settings.name, settings.force) = (machine.name, machine.force)
        if release.hasArchive, settings.mode == .auto { (settings.archive, settings.restoresArchive) = ("memory", true) }
        (settings.limits.silence, settings.limits.unlistedSilence) = (.seconds(8), .seconds(4))
        (settings.limits.rejoinPause, settings.limits.savePause, settings.limits.listingPause) = (.seconds(3), .seconds(1), .seconds(3))
        settings.limits.sabotage = plan.nodeLimits.sabotage
        return settings
    }

    private func poll(_ machine: Machine) {
        let pause: UInt64 = machine.process != nil ? 250 : machine.start?.obstacle == nil ? 25 : 100
        later(.milliseconds(pause), on: machine) { self.poll(machine) }
        advanceStart(of: machine)
    }

    func advanceStart(of machine: Machine, _ event: StartEvent? = nil) {
        let input = StartInput(now: now, wallMs: wallMs(of: machine), event)
        let orders =
            if let process = machine.process { machine.start?.step(input, beside: &process.node) } else { machine.start?.step(input) }
        for order in orders ?? [] { obey(order, of: machine) }
        guard let verdict = machine.start?.verdict else { return }
        if kind == .mishandled { check(verdict, of: machine) }
        switch verdict {
        case .wait, .hold: break
        case .run: if let process = machine.loaded.take() { run(process, on: machine) }
        case .refuse(let refusal):
            note(machine, "is refused: \(refusal)")
            machine.end()
            installer.refused.append(machine.number)
            later(.milliseconds(500), on: machine) { self.start(machine) }
        case .fail(let failure): report("recovery", "\(machine.name) cannot start: \(failure)")
        case .startOver(let parting): startOver(machine, after: parting)
        }
    }

    private func run(_ process: SimulatedMember.Process, on machine: Machine) {
        note(machine, "runs in cluster \(process.node.identity.cluster), with its log through \(process.node.replica.logEnds.last)")
        machine.process = process
        if release.hasArchive, machine.mode == nil { beginArchiving(on: machine, for: process.node.identity.cluster) }
        wake(machine)
        advanceStart(of: machine)
    }

    private func startOver(_ machine: Machine, after parting: Parting) {
        note(machine, parting.reason)
        switch parting {
        case .hold(let record): machine.volume.record = record.line
        case .setAside(let id, _):
            guard kind == .mishandled || members.removed.contains(id) else {
                return report("membership", "\(machine.name) gives up its data, but was not removed")
            }
            machine.volume = Volume(hasDataSetAside: true)
        }
        machine.end()
        later(.milliseconds(20), on: machine) { self.start(machine) }
    }

    private func obey(_ order: StartOrder, of machine: Machine) {
        switch order {
        case .work(let work): later(.milliseconds(1), on: machine) { self.attempt(work, on: machine) }
        case .greet(let call, let hello): greet(call.endpoint, hello, from: machine) { self.advanceStart(of: machine, .answered(call, $0)) }
        case .list(let question):
            let answer = question.run(on: release.archive)
            later(release.isArchiveAway && release.callsHang ? .seconds(5) : .milliseconds(10), on: machine) {
                self.advanceStart(of: machine, .listed(answer))
            }
        case .report(.warning(let text)): note(machine, "warns: \(text)")
        case .report: break
        }
    }

    /// In a storm, the power may fail before, within or just after any work.
    private func attempt(_ work: StartWork, on machine: Machine) {
        let odds: UInt64 =
            switch work {
            case .rewrite, .settle, .force, .restore: 5
            default: 50
            }
        let isDoomed = isStormy && oneIn(odds)
        if isDoomed, oneIn(3) { return crash(machine) }
        if isDoomed { machine.disk.syncsUntilFailure = Int(dice.next(below: 12)) }
        do {
            if kind == .mishandled { check(work, on: machine) }
            let result = try perform(work, on: machine)
            if !isDoomed { return advanceStart(of: machine, .finished(result)) }
        } catch {
            if !isDoomed, !(error is ArchiveError) { return report("recovery", "\(machine.name) cannot start: \(error)") }
        }
        crash(machine)
    }
}
