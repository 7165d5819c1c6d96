import Archive
import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Start
import Storage

/// Machines on a network that routes by address. Each boots through `Start`, and does for its node what a server does.
///
/// A subclass is a script over it: `World` is a storm, and `Installation` an operator. It overrides the hooks to decide how machines are
/// started, and to check what they do.
class Fleet {
    final let plan: Plan
    /// The most machines that it may have.
    final let capacity: Int
    final let sink: ((TraceLine) -> Void)?

    /// Nanoseconds since the start of the run.
    @exclusivity(unchecked) final var now: UInt64 = 0
    @exclusivity(unchecked) final var queue = EventQueue()
    @exclusivity(unchecked) final var members: [Machine] = []
    @exclusivity(unchecked) final var connections: [Connection] = []
    @exclusivity(unchecked) final var wires: [Wire] = []
    @exclusivity(unchecked) final var letters = Slab<Posted>()
    @exclusivity(unchecked) final var networkDice: SplitMix64
    @exclusivity(unchecked) final private(set) var violation: Violation?
    @exclusivity(unchecked) final var statistics = Statistics()
    @exclusivity(unchecked) final var hash: TraceHash
    final private var actions = Slab<() -> Void>()

    /// Peers know each other's names from certificates.
    final var hasCertificates = false
    /// Calls to an address where nobody listens hang until their timeout.
    final var callsHang = false
    /// Until then, one answer in ten is late, and may be out of date when it arrives.
    final var slowAnswersEnd: UInt64 = 0
    final var admitsNewcomers = true

    init(_ plan: Plan, seed: UInt64, capacity: Int, sink: ((TraceLine) -> Void)?) {
        self.plan = plan
        self.capacity = capacity
        self.sink = sink
        hash = TraceHash(seed: seed)
        networkDice = SplitMix64(seed: Stream.network.seed(of: seed, 1 << 16))
        for from in 1...capacity {
            for to in 1...capacity { wires.append(Wire(dice: SplitMix64(seed: Stream.network.seed(of: seed, from << 8 | to)))) }
        }
    }

    // MARK: Hooks

    /// The flags of the process that begins now.
    func settings(of member: Machine) -> StartSettings { StartSettings() }
    /// For the node that is about to be built.
    func adjust(_ limits: inout ReplicaLimits, _ parameters: inout Parameters, _ nodeLimits: inout NodeLimits, for member: Machine) {}
    /// The archive that the settings name.
    var sharedArchive: Archive? { nil }
    /// What the name servers say of the group's name; nil if they do not answer.
    func addressesOfGroup() -> [HostPort]? { [] }
    /// Calls `perform`, and passes the result on to `advanceStart`, unless the machine dies first.
    func attempt(_ work: StartWork, on member: Machine) {}
    /// After each step of a start, before the verdict is obeyed. It must end a process that is refused or has failed.
    func review(_ verdict: StartVerdict, of member: Machine) {}
    /// After each step of a node, before and after its effects are obeyed.
    func inspect(_ member: Machine, _ process: Machine.Process) {}
    func finishTurn(of member: Machine, _ process: Machine.Process) {}
    /// The node cannot go on.
    func stop(_ member: Machine, after failure: ReplicaFailure) {}
    /// The answer to a request of the script's; nil if the process has ended.
    func give(_ answer: Answer?, to waiter: Waiter, of member: Machine) {}
    func didEnd(_ member: Machine) {}
    /// A step of a disk operation has been done, or begun before a crash.
    func didStore(_ step: DiskStep, in lane: DiskOperation.Lane, on member: Machine) {}
    /// A piece of a snapshot arrives. True if the transfer breaks off here.
    func interceptPiece(on connection: Int, for receiver: Machine) -> Bool { false }
    /// The machine has just answered a node that asked who is at its address.
    func didIntroduce(_ member: Machine) {}

    // MARK: Time

    final func later(_ delay: Interval, _ action: @escaping () -> Void) {
        queue.add(.action, at: now + delay.nanoseconds, number: actions.add(action))
    }

    /// Not if the machine's process ends first, and not while it is paused.
    final func later(_ delay: Interval, on member: Machine, incarnation: UInt32? = nil, _ action: @escaping () -> Void) {
        later(delay) { [incarnation = incarnation ?? member.incarnation] in
            guard member.incarnation == incarnation else { return }
            if member.isPaused { self.later(.milliseconds(20), on: member, action) } else { action() }
        }
    }

    /// For the kinds of event that are not the script's own.
    final func dispatch(_ event: EventQueue.Event) {
        switch event.kind {
        case .letter: return arrive(Int(event.number))
        case .action: return actions.take(Int(event.number))()
        case .reconnect: return reconnect(Int(event.number))
        case .keepalive: return keepaliveEnds(Int(event.number), epoch: event.incarnation)
        default: break
        }
        let member = members[Int(event.member) - 1]
        guard event.incarnation == member.incarnation else { return }
        switch event.kind {
        case .turn:
            member.isTurnScheduled = false
            takeTurn(member)
        case .timer:
            guard event.at == member.armedFor else { return }
            member.armedFor = .max
            takeTurn(member)
        case .work:
            guard var work = member.snapshotWork.take() else { return }
            member.input.turn.snapshotWork = work.run()
            wake(member)
        case .longEntry:
            member.hasLongEntry = false
            member.input.turn.hasLongEntryRun = true
            wake(member)
        case .diskDone: diskDone(member, Int(event.number))
        default: start(member)
        }
    }

    /// At the end of a run: what waits holds on to the fleet.
    final func dismantle() {
        actions = Slab()
        for member in members {
            member.calls = Slots()
            member.fetches = Slots()
        }
    }

    // MARK: Telling

    final func note(_ member: Int, turningPoint: Bool = false, _ text: @autoclosure () -> String, command: Command? = nil) {
        guard let sink else { return }
        var line = TraceLine(at: Instant(nanoseconds: now), member: member, text: text(), isTurningPoint: turningPoint)
        line.command = command
        sink(line)
    }

    final func label(of id: MemberID) -> String {
        members.first { $0.process?.node.identity.member == id }.map { "n\($0.number)" } ?? "n\(id.rawValue)"
    }

    final func report(_ checker: String, _ member: Machine, _ what: @autoclosure () -> String) {
        report(checker, "n\(member.number) \(what())")
    }

    /// A law was broken: the run ends with the first.
    final func report(_ checker: String, _ what: @autoclosure () -> String) {
        guard violation == nil else { return }
        let found = Violation(checker: checker, what: what(), at: Instant(nanoseconds: now))
        violation = found
        note(0, turningPoint: true, "\(found)")
    }
}
