import Base
import Consensus
import DequeModule
import EventLoop
import LogFormat
import Node
import Server
import Storage

/// Runs a `Repair` on a thread of its own, because one step may copy a whole snapshot. Confined to the loop.
final class RepairRunner {
    enum Step: Sendable {
        case tick
        case heard(Fetched?, to: Repair.Question)
        case learn(PlacedConfiguration)
        case answer(Fetch)
    }

    typealias Answer = Result<Fetched, DiskError>

    /// The repair after a step.
    struct State: Sendable {
        var configuration: Configuration
        var obstacle: String?
        var isStuck = false
        var result: Result<Repair.Report, RecoveryFailure>?
        fileprivate var questions: [Repair.Question] = []
        fileprivate var answer: Answer?
    }

    /// Only the worker uses it.
    private final class Owner: @unchecked Sendable {
        private var repair: Repair

        init(_ repair: Repair) { self.repair = repair }

        func run(_ step: Step) -> State {
            var answer: Answer?
            switch step {
            case .tick: break
            case .heard(let fetched, let question): repair.heard(fetched, to: question.call, now: Loop.now)
            case .learn(let configuration): repair.learn(configuration)
            case .answer(let fetch) where repair.result == nil:
                do { answer = .success(try repair.answer(fetch)) } catch { answer = .failure(error) }
            case .answer: break
            }
            let questions = repair.questions(now: Loop.now)
            return State(
                configuration: repair.configuration, obstacle: repair.obstacle, isStuck: repair.isStuck, result: repair.result,
                questions: questions, answer: answer)
        }
    }

    /// Peers' requests are refused while this many steps wait. The repair's own steps are bounded by its questions.
    private static let maxWaiting = 16

    let identity: Identity
    private(set) var state: State
    private var onQuestion: ((Repair.Question) -> Void)?
    var onStuck: ((Bool) -> Void)?
    var onEnd: ((Result<Repair.Report, RecoveryFailure>) -> Void)?
    /// Called for each new obstacle. One may last for a single step, so polling `state` would miss it.
    var onObstacle: ((String) -> Void)?
    private var latestProgress = (text: "", at: Instant.zero)
    private var worker: WorkerThread<Step, State>!
    private var timer: EventLoop.Timer?
    /// One for each step under way.
    private var completions = Deque<(Answer?) -> Void>()

    init(_ repair: Repair, on loop: Loop) {
        (identity, state) = (repair.identity, State(configuration: repair.configuration))
        let owner = Owner(repair)
        worker = WorkerThread(loop, name: "repair", capacity: .max, work: { owner.run($0) }, onOutcomes: { [self] in $0.forEach(finish) })
        timer = EventLoop.Timer(loop) { [unowned self] in tick() }
    }

    func begin(onQuestion: @escaping (Repair.Question) -> Void) {
        self.onQuestion = onQuestion
        timer?.start(after: .zero, repeating: .milliseconds(10))
    }

    private func tick() {
        if let result = state.result { onEnd?(result) } else if isIdle { run(.tick) }
    }

    private var isIdle: Bool { completions.isEmpty }
    var hasRoom: Bool { completions.count < Self.maxWaiting }

    /// Whether it has a step under way, or has read or written within the last second.
    func isBusy(_ phase: StartProgress.Phase, now: Instant) -> Bool {
        if phase.description != latestProgress.text { latestProgress = (phase.description, now) }
        return !isIdle || now < latestProgress.at + .seconds(1)
    }

    /// Does nothing before `begin`: any step may start a round, which would wait for ever for calls that nobody made.
    func run(_ step: Step, then completion: @escaping (Answer?) -> Void = { _ in }) {
        if onQuestion != nil, worker.submit(step) { completions.append(completion) } else { completion(nil) }
    }

    func stop() {
        onQuestion = nil
        timer.take()?.close()
        worker.stop()
    }

    private func finish(_ next: State) {
        if let obstacle = next.obstacle, obstacle != state.obstacle { onObstacle?(obstacle) }
        if next.isStuck != state.isStuck { onStuck?(next.isStuck) }
        state = next
        completions.removeFirst()(next.answer)
        for question in next.questions { onQuestion?(question) }
    }
}
