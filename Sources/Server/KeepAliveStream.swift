import Base
import DequeModule
import GRPC
import Keyspace
import Replica
import Wire

/// A client that keeps leases alive. It gets its answers in the order of its questions.
///
/// Confined to the member's loop.
final class KeepAliveStream {
    let call: ServerCall
    /// Whether the client speaks etcd's API, or ours.
    let isEtcd: Bool
    /// Leases that the client has named and the replica has not been asked about yet.
    private var unasked = Deque<UInt64>()
    /// One slot for each question to the replica whose answer is not sent yet; nil until the answer comes.
    private var answers = Deque<Bytes?>()
    /// How many answers were sent.
    private var told = 0
    /// The client asks no more.
    var isHalfClosed = false
    /// Whether this stream stands in `KeepAlives.line`.
    var isInLine = false

    /// With so many questions waiting, the stream's window stays closed.
    private static let mostWaiting = 1_000
    /// What a slot of `unasked` counts against the server's memory limit: a deque may have twice the room that it uses.
    private static let unaskedBytes = 16

    init(_ call: ServerCall, isEtcd: Bool) {
        self.call = call
        self.isEtcd = isEtcd
    }

    var isDone: Bool { isHalfClosed && unasked.isEmpty && answers.isEmpty }

    /// A client that does not read its answers gets no more of them.
    var mayAsk: Bool { !unasked.isEmpty && answers.count < Self.mostWaiting && call.isWritable }

    func take(_ lease: UInt64) {
        unasked.append(lease)
        call.countUnsent(Self.unaskedBytes)
    }

    /// The next question for the replica. Its number comes back with the answer.
    func ask() -> (lease: UInt64, number: Int) {
        let lease = unasked.removeFirst()
        call.countUnsent(-Self.unaskedBytes)
        answers.append(nil)
        return (lease, told + answers.count - 1)
    }

    func answer(_ number: Int, _ message: Bytes) {
        answers[number - told] = message
        while case .some(.some(let message)) = answers.first {
            answers.removeFirst()
            told += 1
            call.send(message)
        }
        // An idle stream keeps no room from a burst of questions.
        if answers.isEmpty, unasked.isEmpty { (answers, unasked) = ([], []) }
    }

    /// A client that asks faster than it reads, or than it is answered, waits.
    func holdOrResume() {
        if unasked.count + answers.count >= Self.mostWaiting || !call.isWritable { call.holdInput() } else { call.resumeInput() }
    }
}

/// The member's KeepAlive streams. They take turns at a fixed number of questions to the replica: one stream's window holds 150,000
/// questions, which would otherwise use up `ReplicaLimits.maxRequests` and get every other client refused.
struct KeepAlives {
    var streams = Slots<KeepAliveStream>()
    /// Streams with a question to ask.
    var line = Deque<UInt64>()
    /// How many more questions may be asked before one is answered.
    var freePlaces = 4_096
}

extension Member {
    func acceptKeepAlives(_ call: ServerCall, fromEtcd isEtcd: Bool = false) {
        let number = keepAlives.streams.add(KeepAliveStream(call, isEtcd: isEtcd))
        call.countAsLongLived()
        call.onWritable = { [unowned self] in advanceKeepAlives(number) }
        call.onCancel = { [unowned self] in _ = keepAlives.streams.take(number) }
        call.onHalfClose = { [unowned self] in
            keepAlives.streams[number]?.isHalfClosed = true
            advanceKeepAlives(number)
        }
        call.onMessage = { [unowned self] span in
            guard let stream = keepAlives.streams[number] else { return }
            if let dismissal = countRequest(on: stream.call) { return keepAlives.streams.take(number)?.call.fail(dismissal) ?? () }
            do throws(Wire.DecodeFailure) {
                stream.take(isEtcd ? try codec.decodeEtcdKeepAlive(span) : try codec.decodeKeepAlive(span))
                advanceKeepAlives(number)
            } catch {
                keepAlives.streams.take(number)?.call.fail(error)
            }
        }
    }

    /// An answer that ends the stream says nothing about the lease.
    func answer(_ question: Int, of number: UInt64, _ result: Answer.Result) {
        keepAlives.freePlaces += 1
        defer { advanceKeepAlives(number) }
        guard let stream = keepAlives.streams[number] else { return }
        do throws(Failure) {
            let outcome = try result.outcome.get()
            let lease = try outcome.lease()
            stream.answer(
                question,
                stream.isEtcd
                    ? codec.encodeEtcdKeepAlive(lease, etcdHeader(revision: outcome.revision)) : codec.encodeKeepAliveResponse(lease))
        } catch {
            _ = keepAlives.streams.take(number)
            if stream.isEtcd { stream.call.fail(Status(etcd: error)) } else { stream.call.fail(error) }
        }
    }

    /// Called whenever the stream has changed, or a place has become free.
    private func advanceKeepAlives(_ number: UInt64) {
        if let stream = keepAlives.streams[number] {
            stream.holdOrResume()
            if stream.isDone { keepAlives.streams.take(number)?.call.finish() } else { lineUp(stream, number) }
        }
        while keepAlives.freePlaces > 0, let next = keepAlives.line.popFirst() {
            guard let stream = keepAlives.streams[next] else { continue }
            stream.isInLine = false
            guard stream.mayAsk else { continue }
            let question = stream.ask()
            keepAlives.freePlaces -= 1
            ask(.lease(.keepAlive(question.lease)), deadline: nil, as: stream.call.caller, for: .keepAlive(next, question: question.number))
            lineUp(stream, next)
        }
    }

    private func lineUp(_ stream: KeepAliveStream, _ number: UInt64) {
        guard stream.mayAsk, !stream.isInLine else { return }
        stream.isInLine = true
        keepAlives.line.append(number)
    }

    /// A member that stops says so at once: its clients go on with another.
    func endKeepAlives(_ failure: Failure) {
        for stream in keepAlives.streams.takeAll() { stream.call.fail(stream.isEtcd ? Status(etcd: failure) : Status(failure)) }
    }
}
