import Base
import Consensus
import EventLoop
import GRPC
import Keyspace
import Logging
import Node
import Replica

// Graceful shutdown.
extension Member {
    /// Hands leadership over, answers what is in flight, closes. At most about four seconds.
    public func stop() async {
        guard !isStopping else { return }
        isStopping = true
        door?.isStopping = true
        tap.close()
        log.info("shutting down")
        healthTimer.close()
        gate.timer?.close()
        meters.timer?.close()
        credentialWatch?.close()
        setHealth(.notServing)
        // The gateway closes after two seconds, and needs time to send the last answers.
        let deadline = loop.now + .milliseconds(1_700)
        await handOver(until: deadline)
        // The server below waits only for calls of gRPC.
        while !localRequests.isEmpty, loop.now < deadline { await pause(.milliseconds(5)) }
        for call in localRequests.values { call.answer(Answer(id: RequestID(0), result: .failed(.inDoubt("this member stops")))) }
        endStreams(.stopping)
        // This fails the gateway's own calls, such as those under /v3, while it can still answer their clients.
        OneShot(loop).start(after: deadline - loop.now) { [channel] in channel.close() }
        // A write that enters the log later may get no answer.
        OneShot(loop).start(after: .seconds(1)) { [costlyWrites] in costlyWrites.close() }
        await withCheckedContinuation { continuation in
            server.shutdown(grace: .seconds(2)) { continuation.resume() }
        }
        channel.close()
        for connection in connections.values { connection.close() }
        connections = [:]
        for transfer in transfers.values { transfer.close() }
        transfers = [:]
        // The threads deliver their last outcomes as they stop. A turn on those would hand them new work.
        turns?.cancel()
        timer.close()
        encoders.stop()
        disk.stop()
        audit.flush()
        await exportLastSpans()
        log.info("stopped")
    }

    /// Gives leadership to whoever is best, so that writers wait milliseconds and not an election timeout.
    private func handOver(until deadline: Instant) async {
        guard node.replica.heir != nil else { return }
        let started = loop.now
        input.turn.requests.append(Request(id: calls.add(.none), caller: .member, body: .transferLeadership(to: nil)))
        while node.replica.role == .leader, loop.now - started < .seconds(1) {
            await pause(.milliseconds(5))
        }
        // What was passed on to the new leader comes back first.
        while calls.count > 0, loop.now < deadline { await pause(.milliseconds(5)) }
    }

    /// Waits half a second at most for the gateway's last answers to leave this process.
    public func finishSendingHTTP() async {
        let deadline = loop.now + .milliseconds(500)
        while door?.isSending == true, loop.now < deadline { await pause(.milliseconds(5)) }
    }

    private func exportLastSpans() async {
        let deadline = loop.now + .milliseconds(300)
        while tracer?.exporter.isIdle == false, loop.now < deadline {
            tracer?.exporter.flush()
            await pause(.milliseconds(5))
        }
    }

    private func pause(_ interval: Interval) async {
        await withCheckedContinuation { continuation in
            var timer: EventLoop.Timer?
            timer = EventLoop.Timer(loop) {
                timer?.close()
                continuation.resume()
            }
            timer?.start(after: interval)
        }
    }
}
