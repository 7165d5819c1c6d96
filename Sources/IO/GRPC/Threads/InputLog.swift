import Base

/// The events of one connection in one turn of an I/O thread, packed into one allocation. It never leaves the process.
struct InputLog {
    enum Record: BitwiseCopyable {
        /// See `ServerFraming.beginPiece`.
        case piece(bytes: Int32)
        /// A head is followed by what `append(headOf:)` writes, and any other event by its bytes.
        case event(stream: Int32, StreamEvent)
        case closed(stream: Int32)
    }

    /// The parts of a parsed head that have a fixed size.
    private struct Summary: BitwiseCopyable {
        var syntax: RequestSyntax
        var timeoutNanoseconds: UInt64?
        var listBytes: Int
        var fieldCount: Int
        var packedBytes = 0
        /// The token's place among the packed fields.
        var token: (start: Int, count: Int)?
        var isPost: Bool
        var isGRPC: Bool
        var hasBadTimeout: Bool
    }

    private(set) var bytes: [UInt8] = []

    /// What it counts in the `InputBudget`, with its report and its place in a queue.
    var cost: Int { bytes.isEmpty ? 0 : bytes.count + 256 }

    mutating func append(_ record: Record) {
        if bytes.isEmpty { bytes.reserveCapacity(480) }
        write(record)
    }

    mutating func append(_ more: UnsafeRawBufferPointer) {
        write(Int32(more.count))
        copy(more)
    }

    mutating func append(headOf stream: ServerStream, path: UnsafeRawBufferPointer?) {
        var summary = Summary(
            syntax: stream.syntax, timeoutNanoseconds: stream.request.timeout?.nanoseconds, listBytes: stream.request.listBytes,
            fieldCount: stream.request.fieldCount, isPost: stream.request.isPost, isGRPC: stream.request.isGRPC,
            hasBadTimeout: stream.request.hasBadTimeout)
        let (place, token) = (bytes.count, stream.request.token)
        write(summary)
        let start = bytes.count
        stream.request.forEach { name, value in
            append(name)
            append(value)
            if let token, value.baseAddress == token.baseAddress { summary.token = (bytes.count - value.count - start, value.count) }
        }
        summary.packedBytes = bytes.count - start
        bytes.withUnsafeMutableBytes { $0.storeBytes(of: summary, toByteOffset: place, as: Summary.self) }
        stream.request.encoding.withUTF8 { append(UnsafeRawBufferPointer($0)) }
        append(path ?? UnsafeRawBufferPointer(start: nil, count: 0))
    }

    private mutating func write(_ value: some BitwiseCopyable) { withUnsafeBytes(of: value) { copy($0) } }

    private mutating func copy(_ more: UnsafeRawBufferPointer) { more.withMemoryRebound(to: UInt8.self) { bytes.append(contentsOf: $0) } }

    struct Reader {
        var rest: UnsafeRawBufferPointer

        mutating func readRecord() -> Record { read() }

        mutating func readBytes() -> UnsafeRawBufferPointer { take(Int(read() as Int32)) }

        /// Returns the path. Without a stream, it skips the head.
        mutating func readHead(into stream: ServerStream?) -> UnsafeRawBufferPointer {
            let summary: Summary = read()
            let (packed, encoding, path) = (take(summary.packedBytes), readBytes(), readBytes())
            guard let stream else { return path }
            let fields = Bytes(copying: packed)
            stream.syntax = summary.syntax
            stream.request.packedFields = fields
            stream.request.fieldCount = summary.fieldCount
            stream.request.listBytes = summary.listBytes
            stream.request.isPost = summary.isPost
            stream.request.isGRPC = summary.isGRPC
            stream.request.timeout = summary.timeoutNanoseconds.map { Interval(nanoseconds: $0) }
            stream.request.hasBadTimeout = summary.hasBadTimeout
            if !encoding.isEmpty { stream.request.encoding = String(decoding: encoding, as: UTF8.self) }
            // The storage does not move, and `packedFields` holds it.
            if let (start, count) = summary.token { stream.request.token = fields[start..<start + count].withUnsafeBytes { $0 } }
            return path
        }

        private mutating func read<Value: BitwiseCopyable>() -> Value { take(MemoryLayout<Value>.size).loadUnaligned(as: Value.self) }

        private mutating func take(_ count: Int) -> UnsafeRawBufferPointer {
            defer { rest = UnsafeRawBufferPointer(rebasing: rest[count...]) }
            return UnsafeRawBufferPointer(rebasing: rest[..<count])
        }
    }
}
