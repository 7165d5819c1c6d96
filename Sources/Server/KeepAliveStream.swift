import Base
import DequeModule
import GRPC
import Keyspace
import Replica
import Wire

/// A client that keeps leases alive: it gets its answers in the order in which it asked, whichever comes first.
///
/// Confined to the member's loop.
final class KeepAliveStream {
    let call: ServerCall
    /// Whether the client speaks etcd's words, or ours.
    let isEtcd: Bool
    /// The answers to what was asked and not told yet; nil where there is none.
    private var answers = Deque<Bytes?>()
    /// How many were told.
    private var told = 0
    private var isHeld = false
    /// The client asks no more.
    var isHalfClosed = false

    /// With so many waiting, no more are taken in.
    private static let mostWaiting = 1_000

    init(_ call: ServerCall, isEtcd: Bool) {
        self.call = call
        self.isEtcd = isEtcd
    }

    /// Whether everything was asked and is told.
    var isDone: Bool { isHalfClosed && answers.isEmpty }

    /// Notes a question; its number comes back with the answer.
    func ask() -> Int {
        answers.append(nil)
        holdOrResume()
        return told + answers.count - 1
    }

    func answer(_ number: Int, _ message: Bytes) {
        answers[number - told] = message
        while case .some(.some(let message)) = answers.first {
            answers.removeFirst()
            told += 1
            call.send(message)
        }
        // An idle stream keeps no room from a burst of questions.
        if answers.isEmpty { answers = Deque() }
        holdOrResume()
    }

    /// A client that asks faster than it reads, or than it is answered, waits.
    func holdOrResume() {
        let holds = answers.count >= Self.mostWaiting || !call.isWritable
        guard holds != isHeld else { return }
        isHeld = holds
        if holds { call.holdInput() } else { call.resumeInput() }
    }
}

extension Member {
    func acceptKeepAlives(_ call: ServerCall, fromEtcd isEtcd: Bool = false) {
        let stream = keepAlives.add(KeepAliveStream(call, isEtcd: isEtcd))
        call.countAsIdle()
        call.onWritable = { [unowned self] in keepAlives[stream]?.holdOrResume() }
        call.onCancel = { [unowned self] in _ = keepAlives.take(stream) }
        call.onHalfClose = { [unowned self] in
            keepAlives[stream]?.isHalfClosed = true
            finishIfDone(stream)
        }
        call.onMessage = { [unowned self] span in
            guard let asking = keepAlives[stream] else { return }
            if let dismissal = countRequest(on: asking.call) { return keepAlives.take(stream)?.call.fail(dismissal) ?? () }
            do throws(Wire.DecodeFailure) {
                let id = isEtcd ? try codec.decodeEtcdKeepAlive(span) : try codec.decodeKeepAlive(span)
                ask(.lease(.keepAlive(id)), deadline: nil, as: asking.call.caller, for: .keepAlive(stream, question: asking.ask()))
            } catch {
                keepAlives.take(stream)?.call.fail(error)
            }
        }
    }

    /// An answer that ends the stream says nothing about the lease.
    func answer(_ question: Int, of number: UInt64, _ result: Answer.Result) {
        guard let stream = keepAlives[number] else { return }
        do throws(Failure) {
            let outcome = try result.outcome.get()
            let lease = try outcome.lease()
            stream.answer(
                question,
                stream.isEtcd
                    ? codec.encodeEtcdKeepAlive(lease, etcdHeader(revision: outcome.revision)) : codec.encodeKeepAliveResponse(lease))
            finishIfDone(number)
        } catch {
            _ = keepAlives.take(number)
            if stream.isEtcd { stream.call.fail(Status(etcd: error)) } else { stream.call.fail(error) }
        }
    }

    private func finishIfDone(_ stream: UInt64) {
        if keepAlives[stream]?.isDone == true { keepAlives.take(stream)?.call.finish() }
    }

    /// A member that stops says so at once: its clients go on with another.
    func endKeepAlives() {
        for stream in keepAlives.takeAll() {
            stream.call.fail(Status(.unavailable, "this member is shutting down: go on with another"))
        }
    }
}
