import Base
import Consensus
import GRPC
import Node
import Replica
import Wire

/// The answer to RequestLog: the member's own log, read from its disk in slices, as fast as the client reads.
///
/// Confined to the member's loop.
final class LogStream: @unchecked Sendable {
    /// Bytes of entries read from the disk at a time.
    static let sliceBytes = 256 << 10

    private let call: ServerCall
    private unowned let member: Member
    private var next: Index
    private var remaining: UInt64
    /// The end of the log, and of what is committed, when the call began.
    private let last: Index
    private let commitIndex: Index
    private var isReading = false
    private var isAllowed = false

    init(call: ServerCall, member: isolated Member, request: Wire.RequestLogRequest) {
        self.call = call
        self.member = member
        next = max(request.from, member.node.replica.firstIndex)
        remaining = request.limit == 0 ? .max : request.limit
        let view = member.node.replica.view
        last = view.durableIndex
        commitIndex = view.commitIndex
    }

    func begin() {
        call.onWritable = { self.readSlice() }
        readSlice()
    }

    private func readSlice() {
        guard !isReading, !call.isClosed, call.isWritable else { return }
        // The replica judges the caller, so it is asked once at least.
        guard !isAllowed || next <= last && remaining > 0 else { return call.finish() }
        isReading = true
        member.assumeIsolated { [self] member in
            let slice = Request.Body.log(from: next, maxBytes: Self.sliceBytes)
            let waiter = PendingCalls.Waiter.queued(member.logReads, .log(self))
            member.logReads.enter(call, of: member.client(of: call), work: { [call] _ in member.ask(slice, by: call, for: waiter) })
        }
    }

    func receive(_ result: Answer.Result, codec: Wire.Codec) {
        isReading = false
        // Other answers have filled the connection: the slice is read again when the client has taken them.
        guard call.hasRoom else { return call.whenRoom { self.readSlice() } }
        switch result.log {
        case .success((let entries, _)):
            isAllowed = true
            for entry in entries where remaining > 0 && entry.index <= last {
                call.send(codec.encode(Wire.LogRecord(entry, isCommitted: entry.index <= commitIndex)))
                next = entry.index.next
                remaining -= 1
            }
            // What was to come is gone: truncated, or cut behind a snapshot.
            if entries.first.map({ $0.index > last }) ?? true { remaining = 0 }
            readSlice()
        case .failure(let failure):
            call.fail(failure)
        }
    }
}
