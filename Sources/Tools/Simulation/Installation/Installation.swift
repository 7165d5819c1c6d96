import Base
import Consensus
import Keyspace
import Node
import Replica

/// The life of a cluster under an installer: a majority founds it, members are added before they start, disks are wiped, and at last
/// one survivor is forced into a new cluster.
///
/// `World` knows every member id and the first configuration beforehand, and routes by id. Here those are the outcome, so this has
/// machines of its own, which find each other by address.
final class Installation {
    enum Kind: UInt64, CaseIterable {
        case installed
        /// The members run with `--bootstrap auto`: see `Installation+Automatic`.
        case automatic
        /// The same with an archive, under an operator who makes mistakes: see `Installation+Episodes`.
        case mishandled
    }

    let plan: Plan
    let kind: Kind
    var isAutomatic: Bool { kind != .installed }
    private let sink: ((TraceLine) -> Void)?
    /// Added to the times that are reported.
    private let offset: Interval

    private(set) var now = Instant.zero
    var dice: SplitMix64
    var hash: TraceHash
    private var queue = EventQueue()
    private var actions = Slab<() -> Void>()
    private(set) var violation: Violation?

    private(set) var machines: [Machine] = []
    var register = Register()
    var installer = Installer()
    var release = Release()
    var pedigree = Pedigree()
    private(set) var healsAt = Instant.never

    var stormEnd: Instant
    var isStormy: Bool { now < stormEnd }

    init(_ plan: Plan, _ kind: Kind, after offset: Interval, sink: ((TraceLine) -> Void)?) {
        (self.plan, self.kind, self.offset, self.sink) = (plan, kind, offset, sink)
        stormEnd = .zero + .seconds(kind == .mishandled ? 0 : 20)
        dice = SplitMix64(seed: Stream.installation.seed(of: plan.seed ^ kind.rawValue << 62))
        hash = TraceHash(seed: plan.seed)
    }

    func run() {
        if kind == .mishandled { installer.steps = firstEpisode() } else { startFounders() }
        tick()
        while violation == nil, !installer.isFinished, let event = queue.next() {
            now = Instant(nanoseconds: event.at)
            actions.take(Int(event.number))()
        }
        // They hold on to `self`.
        actions = Slab()
        for machine in machines { machine.end() }
    }

    private func startFounders() {
        let founders = (0..<[1, 3, 3, 3, 4, 5][Int(dice.next(below: 6))]).map { _ in addMachine() }
        note(nil, "an installer sets up a new cluster of \(founders.count)\(isAutomatic ? " that looks after itself" : "")")
        for founder in founders {
            (founder.others, founder.token) = (founders.filter { $0 !== founder }.map(\.listing), "token")
            later(.milliseconds(dice.next(below: oneIn(2) ? 50 : 5_000))) { self.enable(founder) }
        }
        if oneIn(2) { partition() }
    }

    func addMachine(named name: String? = nil) -> Machine {
        machines.append(Machine(machines.count + 1, name: name ?? "n\(machines.count + 1)"))
        return machines[machines.count - 1]
    }

    private func tick() {
        later(.milliseconds(100)) { self.tick() }
        if now >= healsAt { for machine in machines { machine.side = 0 } }
        if isStormy, oneIn(30) { partition() }
        if isStormy, let victim = machines.randomly(&dice), victim.isUp {
            if oneIn(10) { crash(victim) } else if oneIn(10) { victim.process?.node.replica.demandSnapshot() }
        }
        for machine in machines { maintainLinks(of: machine) }
        if kind == .mishandled {
            tendRelease()
        } else if oneIn(3) {
            let write = Command.single(.set(key: Bytes(utf8: "k\(dice.next(below: 50))"), value: .data("v")))
            askLeader(.write(write.encode(), version: Command.version))
        }
        operate()
    }

    // MARK: Faults

    private func partition() {
        for machine in machines { machine.side = dice.next(below: 2) }
        healsAt = now + .milliseconds(dice.next(below: 3_000))
        note(nil, "the network splits off \(machines.filter { $0.side == 1 }.map(\.name))")
    }

    func isolate(_ machine: Machine) {
        for other in machines { other.side = other === machine ? 1 : 0 }
        healsAt = now + .seconds(3)
        note(machine, "is cut off")
    }

    func crash(_ machine: Machine) {
        note(machine, "loses its power")
        machine.end()
        machine.disk.syncsUntilFailure = nil
        machine.disk.crash(.someSectors, &dice)
        later(.milliseconds(dice.next(below: 1_000)), on: machine) { self.start(machine) }
    }

    // MARK: Time, chance and reports

    func wallMs(of machine: Machine) -> UInt64 { 1_700_000_000_000 + now.nanoseconds / 1_000_000 + machine.skewMs }

    func oneIn(_ count: UInt64) -> Bool { dice.next(below: count) == 0 }

    func later(_ delay: Interval, _ action: @escaping () -> Void) {
        queue.add(.errand, at: (now + delay).nanoseconds, number: actions.add(action))
    }

    /// Not if the machine's process ends first.
    func later(_ delay: Interval, on machine: Machine, _ action: @escaping () -> Void) {
        later(delay) { [incarnation = machine.incarnation] in if machine.incarnation == incarnation { action() } }
    }

    func note(_ machine: Machine?, _ text: @autoclosure () -> String) {
        sink?(TraceLine(at: now + offset, member: machine?.number ?? 0, text: text(), isTurningPoint: true))
    }

    func report(_ checker: String, _ what: String) {
        guard violation == nil else { return }
        violation = Violation(checker: checker, what: what, at: now + offset)
        note(nil, "\(checker): \(what)")
    }
}
