import Admission
import Base
import DequeModule
import EventLoop

/// Calls whose message is too long to be decoded as it arrives. 4 KB of gzip may take 26 ms, and a short request would otherwise wait for
/// one such message of every connection.
///
/// They wait for the loop's `TimeSlice`. A connection is not read while it has such a call, which bounds their number.
enum LongRequests {
    struct Call {
        var stream: Int32
        var isCompressed: Bool
    }

    /// Bytes of messages that one piece of a connection's input may hand to handlers at once.
    static let bytesAtOnce = 128 << 10
    /// What is left of that on a crowded loop (`Loop.crowding`).
    static let leastBytesAtOnce = 8 << 10
    /// A compressed message counts so many times its bytes, before and after decompression. Empty blocks take 0.5 µs a byte.
    static let costOfCompressedByte = 512
    static let costOfDecompressedByte = 8
    /// Input is fed in pieces of this size, between two looks at the clock. Compressed bytes may stand for a thousand times as many.
    static func pieceBytes(isCompressed: Bool) -> Int { isCompressed ? 128 : 2 << 10 }
    /// A short message of a stream does not queue, so it may decompress to only so many bytes.
    static let decompressedInStream = 256 << 10
}

extension ServerSession {
    /// Only a connection's first call waits in the slice, so its calls keep their order across lanes.
    func addLongRequest(_ call: LongRequests.Call) {
        longRequests.append(call)
        if longRequests.count == 1 { awaitTurn() }
        markDirty()
    }

    private func awaitTurn() {
        core.slice.add(to: longRequests[0].isCompressed ? .compressedMessage : .longMessage, for: seat.flow) { [self] in
            core.now = core.slice.now
            let stream = longRequests.removeFirst().stream
            if longRequests.isEmpty { markDirty() } else { awaitTurn() }
            guard isOpen, failure == nil, carrier?.isReset != true, let call = call(stream: stream) else { return }
            if call.inputWaits == .inLongRequests { call.takeHeldPiece() } else { call.dispatchHeldMessage() }
        }
    }
}
