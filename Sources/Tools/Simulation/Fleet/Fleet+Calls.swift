import Base
import Consensus
import Keyspace
import LogFormat
import Node
import Replica
import Start

// Calls to whoever answers at an address, each over a connection of its own.
extension Fleet {
    private typealias Reply<Value> = (Result<Value, CallFailure>) -> Void
    private static let unanswered = CallFailure("no answer", isUndone: true)

    private var transit: Interval {
        let isSlow = now < slowAnswersEnd && networkDice.next(below: 10) == 0
        return .microseconds(200 + networkDice.next(below: isSlow ? 400_000 : 2_000))
    }

    /// `serve` runs at the machine that answers, and must reply once.
    private func call<Value>(
        _ endpoint: String, from member: Machine, serve: @escaping (Machine, @escaping Reply<Value>) -> Void, then: @escaping Reply<Value>
    ) {
        let incarnation = member.incarnation
        func reply(_ result: Result<Value, CallFailure>, after pause: Interval) {
            later(pause == .zero ? transit : pause, on: member, incarnation: incarnation) { then(result) }
        }
        later(.microseconds(200 + networkDice.next(below: 2_000)), on: member) { [self] in
            guard let other = host(at: endpoint, from: member) else {
                return reply(.failure(Self.unanswered), after: callsHang ? .seconds(2) : .zero)
            }
            // Nothing says so: only the silence tells.
            guard !other.isPaused, !isCut(member, other) else { return reply(.failure(Self.unanswered), after: .milliseconds(500)) }
            guard other.authority == member.authority else {
                var failure = CallFailure("unknown certificate authority", isUndone: true)
                failure.isOfTLS = true
                return reply(.failure(failure), after: .zero)
            }
            let distance =
                wires[wire(from: member.number, to: other.number)].latency + wires[wire(from: other.number, to: member.number)].latency
            serve(other) { reply($0, after: Interval(nanoseconds: distance)) }
        }
    }

    /// A probe is larger than any limit. The kernel of a paused process accepts its connection too.
    func probe(_ id: MemberID, at endpoint: String, from member: Machine) {
        var isStalled = false
        if let other = listener(at: endpoint, from: member), !isCut(member, other) {
            isStalled = other.isPaused || !wires[wire(from: member.number, to: other.number)].sizeLimits.isEmpty
        }
        later(isStalled ? .seconds(2) : transit, on: member) { self.hear(.probed(id, isStalled: isStalled), member) }
    }

    /// The one handler of greetings, on whichever connection they come.
    func answer(_ hello: Hello, at member: Machine) -> Result<Hello, CallFailure> {
        advanceStart(of: member, .greeted(hello))
        if let refusal = hello.refusal { return .failure(CallFailure(refusal, isUndone: true)) }
        if member.process != nil { hear(.greetedBy(hello), member) }
        if member.isRepairOrdered, hello.cluster == member.repair?.identity.cluster, let placed = hello.configuration {
            member.repair?.learn(placed)
        }
        if let answer = member.hello(to: hello.from) ?? member.start?.answer(to: hello) { return .success(answer) }
        return .failure(member.start.map { $0.refusal() }.map { CallFailure($0, isUndone: true, cause: $1) } ?? Self.unanswered)
    }

    func greet(
        _ endpoint: String, _ hello: Hello, from member: Machine, afterAnswer: @escaping (Machine) -> Void = { _ in },
        then: @escaping (Result<Hello, CallFailure>) -> Void
    ) {
        call(endpoint, from: member) { [self] other, reply in
            reply(answer(hello, at: other))
            afterAnswer(other)
        } then: {
            then($0)
        }
    }

    /// The answer is nil when the call fails.
    func fetch(_ fetch: Fetch, from member: Machine, to id: MemberID, at endpoint: String, then: @escaping (Fetched?) -> Void) {
        let cluster = member.process?.node.identity.cluster ?? member.repair?.identity.cluster
        call(endpoint, from: member) { [self] (other, reply: @escaping Reply<Fetched?>) in
            let identity = other.process?.node.identity ?? (other.isRepairOrdered ? other.repair?.identity : nil)
            guard identity?.member == id, identity?.cluster == cluster else { return reply(.success(nil)) }
            guard other.process != nil else { return reply(.success(try? other.repair?.answer(fetch))) }
            other.input.turn.fetches.append((other.fetches.add { reply(.success($0)) }, fetch))
            wake(other)
        } then: {
            then((try? $0.get()) ?? nil)
        }
    }

    /// AddServer: a newcomer asks for itself.
    func enrol(_ request: Enrolment.Request, at endpoint: String, from member: Machine) {
        call(endpoint, from: member) { [self] (other, reply: @escaping Reply<Enrolment.Reply>) in
            guard other.process != nil, admitsNewcomers else { return reply(.failure(Self.unanswered)) }
            let waiter = Waiter.closure { answer in
                switch answer?.result.members {
                case nil: reply(.failure(CallFailure("the connection broke", isUndone: false)))
                case .success: reply(.success(.added))
                case .failure(let failure) where failure.reason == .notLeader:
                    let view = other.process?.node.replica.view
                    reply(.success(.notLeader(view?.leader.flatMap { view?.configuration[$0]?.address } ?? "")))
                case .failure(let failure): reply(.success(.late(failure.message)))
                }
            }
            let deadline = other.clock.instant(at: now) + .milliseconds(1_500)
            other.input.newcomers.append(
                Newcomer(
                    id: RequestID(other.calls.add(waiter)), deadline: deadline, name: request.name, address: request.address,
                    isLearner: request.isLearner, isOwnRequest: true))
            wake(other)
        } then: {
            self.hear(.enrolled($0), member)
        }
    }
}
