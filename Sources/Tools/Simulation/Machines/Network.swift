import Base
import Consensus
import Keyspace
import Node
import Replica

/// What is on its way from one member to another.
enum Letter {
    case message(Message)
    case hello(Hello)
    case greeting(Hello)
    /// Writes that a follower passes on, with the number of its call.
    case forward(CallID, [Forward])
    case forwarded(CallID, [ForwardResult])
    /// A piece of a snapshot, and the answer to it: the number of the transfer is the call's.
    case piece(SnapshotChunk)
    case pieceAnswer(SnapshotReply)
}

/// A letter and its way.
struct Posted {
    var letter: Letter
    /// The connection that carries it: `Network.connection(of:to:)` of the member that made it.
    var connection: Int
    var epoch: UInt32
    /// Its place among all that the connection carried this way.
    var place: UInt64
    /// From the one who made the connection, or back to it.
    var isForth: Bool
    /// A second copy, or one that may be overtaken: it does not belong to the stream.
    var isStray: Bool
}

/// One member's connection to another: AppendEntries and calls go forth, answers come back. What is sent arrives in
/// order or, from some point on, not at all; then the one who made it hears that it broke.
struct Connection {
    /// What goes one way, counted since the connection was made.
    struct Way {
        var last: UInt64 = 0
        var arrived: UInt64 = 0
        /// Of an epoch that ended, the letters before this place still arrive.
        var cut: UInt64 = 0
    }

    var from: Int
    var to: Int
    var isUp = false
    /// Counts how often it was made anew.
    var epoch: UInt32 = 0
    var forth = Way()
    var back = Way()
    /// Calls that have no answer: writes that were passed on, and snapshots on their way.
    var forwards: [CallID] = []
    var transfers: [UInt64] = []
    var retries: UInt64 = 0

    subscript(isForth isForth: Bool) -> Way {
        get { isForth ? forth : back }
        set { if isForth { forth = newValue } else { back = newValue } }
    }
}

/// One direction between two members, as the faults of the network see it.
struct Wire {
    var dice: SplitMix64
    /// When the last letter of the stream arrives: none after it comes earlier.
    var lastArrival: UInt64 = 0
    /// Faults that cut it, and those of them that hold back instead.
    var cuts = 0
    var holds = 0
    var held: [Posted] = []
    var loss: [Int] = []
    var duplicates: [Int] = []
    var delays: [UInt64] = []
    var reorders: [UInt64] = []
    /// Whether any of these is on.
    var isTroubled = false
    var flipsBit = false

    mutating func settle() {
        isTroubled = !(loss.isEmpty && duplicates.isEmpty && delays.isEmpty && reorders.isEmpty)
    }
}

extension Interval {
    /// How long a connection may be silent before it is given up (`PeerConnection`: two seconds and two for the answer).
    static let keepalive = Interval.seconds(4)
}

/// What a network may hold back for one direction: more is lost.
let maxHeldLetters = 512

extension World {
    func connection(of from: Int, to: Int) -> Int { (from - 1) * capacity + to - 1 }
    private func opposite(of number: Int) -> Int { connection(of: connections[number].to, to: connections[number].from) }

    // MARK: Sending

    func send(_ message: Message, from member: SimulatedMember) {
        let to = Int(message.to.rawValue)
        guard to >= 1, to <= capacity, to != member.number else { return }
        statistics.sent += 1
        let isAnswer: Bool
        switch message.body {
        case .appendEntries, .requestVote, .readIndex, .timeoutNow: isAnswer = false
        case .appendEntriesReply, .requestVoteReply, .readIndexReply: isAnswer = true
        }
        // A message that begins an exchange waits for the greeting (`Member.deliver`).
        guard isAnswer || member.process?.node.reaches(message.to) == true else { return }
        let connection = isAnswer ? connection(of: to, to: member.number) : connection(of: member.number, to: to)
        post(.message(message), on: connection, isForth: !isAnswer)
    }

    /// A connection falls silent, and is given up after so long unless it has ended before.
    func silence(_ number: Int, for time: UInt64 = Interval.keepalive.nanoseconds) {
        queue.add(.keepalive, at: now + time, number: number, incarnation: connections[number].epoch)
    }

    /// The silence on a connection has lasted too long.
    func keepaliveEnds(_ number: Int, epoch: UInt32) {
        if connections[number].epoch == epoch { breakConnection(number) }
    }

    /// Gives a letter to a connection. One that is down loses it.
    func post(_ letter: Letter, on connection: Int, isForth: Bool) {
        guard connections[connection].isUp else { return trace(letter, on: connection, isForth, "no connection") }
        connections[connection][isForth: isForth].last += 1
        let posted = Posted(
            letter: letter, connection: connection, epoch: connections[connection].epoch,
            place: connections[connection][isForth: isForth].last, isForth: isForth, isStray: false)
        let wire = wire(of: posted)
        if wires[wire].cuts > 0 {
            hold(posted, on: wire)
            return trace(letter, on: connection, isForth, "nobody hears it")
        }
        dispatch(posted, on: wire)
    }

    /// A cut link holds back what is sent, or loses it. Raft must bear that a message is lost and later ones are not; a
    /// call that writes goes with the stream, which loses nothing as long as the connection stands.
    private func hold(_ posted: Posted, on wire: Int) {
        if wires[wire].holds == 0, case .message = posted.letter { return }
        guard wires[wire].held.count < maxHeldLetters else { return breakConnection(posted.connection) }
        wires[wire].held.append(posted)
    }

    private func wire(of posted: Posted) -> Int {
        posted.isForth ? posted.connection : opposite(of: posted.connection)
    }

    func dispatch(_ posted: Posted, on wire: Int) {
        var delay = 150_000 + wires[wire].dice.next(below: 400_000)
        if wires[wire].isTroubled {
            var posted = posted
            if trouble(&posted, on: wire, &delay) {
                queue.add(.letter, at: now + delay, number: letters.add(posted))
                return
            }
            if posted.place == .max { return }
        }
        let at = max(now + delay, wires[wire].lastArrival + 1)
        wires[wire].lastArrival = at
        queue.add(.letter, at: at, number: letters.add(posted))
    }

    /// What faults do to a letter; true when it goes its own way, outside of the stream.
    private func trouble(_ posted: inout Posted, on wire: Int, _ delay: inout UInt64) -> Bool {
        for percent in wires[wire].loss where wires[wire].dice.next(below: 100) < UInt64(percent) {
            // A stream does not lose one message and go on; but nothing in Raft may rely on that.
            if case .message = posted.letter {
                posted.place = .max
                return false
            }
        }
        for percent in wires[wire].duplicates where wires[wire].dice.next(below: 100) < UInt64(percent) {
            if case .message = posted.letter {
                var copy = posted
                copy.isStray = true
                let later = wires[wire].dice.next(below: 1_000_000_000)
                queue.add(.letter, at: now + delay + later, number: letters.add(copy))
            }
        }
        for most in wires[wire].delays { delay += wires[wire].dice.next(below: most) }
        guard let most = wires[wire].reorders.last else { return false }
        delay += wires[wire].dice.next(below: most)
        posted.isStray = true
        return true
    }

    // MARK: Arriving

    func arrive(_ number: Int) {
        var posted = letters.take(number)
        let connection = connections[posted.connection]
        if posted.epoch != connection.epoch || !connection.isUp {
            guard posted.isStray || posted.epoch == connection.epoch && posted.place <= connection[isForth: posted.isForth].cut else {
                return trace(posted.letter, on: posted.connection, posted.isForth, "lost with the connection")
            }
        }
        let receiver = members[(posted.isForth ? connection.to : connection.from) - 1]
        connections[posted.connection][isForth: posted.isForth].arrived = max(connection[isForth: posted.isForth].arrived, posted.place)
        guard receiver.isUp else { return }
        if wires[wire(of: posted)].flipsBit, !flipBit(in: &posted, on: wire(of: posted)) { return }
        statistics.delivered += 1
        hash.fold(now, posted.connection << 1 | (posted.isForth ? 1 : 0), posted.place)
        if sink != nil { trace(posted.letter, on: posted.connection, posted.isForth, nil) }
        let sender = MemberID(UInt64(posted.isForth ? connection.from : connection.to))
        if case .hello(let hello) = posted.letter {
            if let configuration = hello.configuration { receiver.repair?.learn(configuration) }
            if receiver.process != nil { hear(.greetedBy(hello), receiver) }
            guard let answer = receiver.process?.node.hello(to: hello.from) ?? receiver.bootstrap?.hello(to: hello.from) else { return }
            return post(.greeting(answer), on: posted.connection, isForth: false)
        }
        // Who does not know its cluster says who it is, and nothing else.
        guard receiver.process != nil else { return }
        switch posted.letter {
        case .hello: return
        case .message(let message):
            // As over TLS, where each sender has a certificate.
            let (name, time) = (members[connection.from - 1].name, receiver.clock.instant(at: now))
            if posted.isForth, let objection = receiver.process?.node.objection(to: Header(message), from: name, now: time) {
                return trace(posted.letter, on: posted.connection, posted.isForth, objection)
            }
            if case .appendEntries = message.body { receiver.lastWord = (message.from, message.term) }
            receiver.input.turn.messages.append(message)
        case .greeting(let hello): receiver.input.heard.append(.greeted(sender, .success(hello)))
        case .forward(let call, let writes):
            let size = writes.reduce(0) { $0 + $1.proposal.data.count }
            guard size <= plan.maxCallBytes || writes.count == 1 else {
                return report("call-size", "n\(connection.from) passes on \(size) bytes in one call, and \(plan.maxCallBytes) are taken")
            }
            let asked = receiver.asked.add(Asked(connection: posted.connection, epoch: posted.epoch, call: call))
            receiver.input.heard.append(.forward(asked, from: sender, writes))
        case .forwarded(let call, let results):
            guard posted.epoch == connection.epoch, connection.forwards.contains(call) else { return }
            connections[posted.connection].forwards.removeAll { $0 == call }
            receiver.input.heard.append(.forwarded(call, .success(results)))
        case .piece(var chunk):
            let isOver = breaksOff(connection: posted.connection, receiver)
            if isOver { return }
            chunk.call = receiver.asked.add(Asked(connection: posted.connection, epoch: posted.epoch, call: chunk.call))
            receiver.input.turn.snapshotChunks.append(chunk)
        case .pieceAnswer(let reply):
            guard posted.epoch == connection.epoch, connection.transfers.contains(reply.call) else { return }
            receiver.input.heard.append(.pieceAnswered(reply.call, .success(reply.result)))
        }
        wake(receiver)
    }

    // MARK: Connections

    /// A connection ends: letters on their way arrive up to some point, none after it. The one who made it hears of it
    /// and gives up on what it was asked to write; then it is tried again.
    func breakConnection(_ number: Int) {
        guard connections[number].isUp else { return }
        let from = members[connections[number].from - 1]
        let to = members[connections[number].to - 1]
        connections[number].isUp = false
        connections[number].forth.cut = cutPoint(connections[number].forth, to.isUp)
        connections[number].back.cut = cutPoint(connections[number].back, from.isUp)
        hash.fold(now, number, UInt64(connections[number].epoch))
        note(connections[number].from, "loses its connection to n\(connections[number].to)")
        let (forwards, transfers) = (connections[number].forwards, connections[number].transfers)
        connections[number].forwards = []
        connections[number].transfers = []
        if from.isUp {
            let failure = CallFailure("the connection broke", isUndone: false)
            from.input.heard += forwards.map { .forwarded($0, .failure(failure)) }
            from.input.heard += transfers.map { .pieceAnswered($0, .failure(failure)) }
            from.input.heard.append(.disconnected(to.id))
            wake(from)
        }
        if to.isUp {
            // A server knows the stream of a leader that has sent entries on it.
            to.input.turn.hungUp.append(from.id)
            to.hungUp.insert(from.number)
            wake(to)
        }
        connections[number].retries = 0
        queue.add(.reconnect, at: now + 2_000_000 + worldRandom.next(below: 50_000_000), number: number)
    }

    private func cutPoint(_ way: Connection.Way, _ isHeard: Bool) -> UInt64 {
        guard isHeard, way.last > way.arrived else { return way.arrived }
        return way.arrived + worldRandom.next(below: way.last - way.arrived + 1)
    }

    /// Another attempt to connect; again later, at most half a second, when nobody answers.
    func reconnect(_ number: Int) {
        let connection = connections[number]
        guard !connection.isUp, members[connection.from - 1].isUp,
            members[connection.from - 1].peers.contains(connection.to)
        else { return }
        let other = members[connection.to - 1]
        if other.isUp, !other.isPaused, wires[number].cuts == 0, wires[opposite(of: number)].cuts == 0 {
            connections[number].isUp = true
            connections[number].epoch += 1
            connections[number].forth = Connection.Way()
            connections[number].back = Connection.Way()
            note(connection.from, "connects to n\(connection.to)")
            members[connection.from - 1].input.heard.append(.connected(other.id))
            wake(members[connection.from - 1])
        } else {
            connections[number].retries += 1
            let pause = min(500, 20 << min(connections[number].retries, 5) as UInt64)
            queue.add(.reconnect, at: now + pause * 1_000_000 + worldRandom.next(below: 20_000_000), number: number)
        }
    }

    private func trace(_ letter: Letter, on connection: Int, _ isForth: Bool, _ loss: String?) {
        guard sink != nil else { return }
        let (from, to) =
            isForth
            ? (connections[connection].from, connections[connection].to)
            : (connections[connection].to, connections[connection].from)
        let text =
            switch letter {
            case .message(let message): message.text()
            case .hello: "Hello"
            case .greeting(let hello): "the answer to Hello, at feature level \(hello.featureLevel)"
            case .forward(let call, let writes): "passes on \(writes.count) writes, call \(call)"
            case .forwarded(let call, let results): "answers \(results.count) writes, call \(call)"
            case .piece(let chunk): "snapshot \(chunk.index), bytes from \(chunk.offset), transfer \(chunk.call)"
            case .pieceAnswer(let reply): "snapshot: \(reply.result), transfer \(reply.call)"
            }
        note(to, "\(loss.map { "does not get (\($0))" } ?? "gets") from n\(from): \(text)")
    }
}
