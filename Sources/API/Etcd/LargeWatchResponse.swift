import Base
import GRPC
import Keyspace
import Server
import Watch
import Wire

/// The events of a large revision for one etcd watch, encoded as the client reads them.
///
/// Without fragments etcd's protocol needs them in one message, which starts with its length. So the revision is encoded twice: once
/// to measure it, and once to send it.
struct LargeWatchResponse {
    private enum Phase {
        case measuring(bytes: Int)
        case sending
        /// Holds one part back, because the last fragment must say that it is the last.
        case fragmenting(held: Bytes)
    }

    /// The work of one step.
    private static let partBytes = 128 << 10
    private static let looksPerPart = 4_000
    /// etcd sends no longer message either.
    private static let longestMessage = Int(Int32.max)

    let start: RevisionReader
    private var reader: RevisionReader
    private let form: WatchRequest.Form
    private let head: Wire.Etcd.WatchResponse
    private var fragmentHead: Wire.Etcd.WatchResponse
    private var phase: Phase

    init(_ reader: RevisionReader, for watch: EtcdWatch, head: Wire.Etcd.WatchResponse) {
        (start, self.reader, form, self.head, fragmentHead) = (reader, reader, watch.request.form, head, head)
        phase = watch.takesFragments ? .fragmenting(held: Bytes()) : .measuring(bytes: 0)
        fragmentHead.isFragment = true
    }

    /// Encodes one part. Returns true when the response is complete.
    mutating func step(_ call: any Exchange, _ codec: Wire.Codec) throws(Status) -> Bool {
        let part = nextPart(codec)
        switch phase {
        case .measuring(let before):
            let (bytes, first) = (before + part.count, codec.encode(head))
            guard first.count + bytes <= Self.longestMessage else {
                throw Status(.resourceExhausted, "the events of revision \(start.revision) exceed 2 GiB: watch with the fragment option")
            }
            phase = .measuring(bytes: bytes)
            guard reader.isAtEnd, bytes > 0 else { break }
            call.beginMessage(length: first.count + bytes)
            call.send(part: first)
            (reader, phase) = (start, .sending)
        case .sending: call.send(part: part)
        case .fragmenting(let held):
            if !part.isEmpty, !held.isEmpty { call.send(codec.encode(fragmentHead, events: [held])) }
            let last = part.isEmpty ? held : part
            phase = .fragmenting(held: last)
            call.countUnsent((reader.isAtEnd ? 0 : last.count) - held.count)
            if reader.isAtEnd, !last.isEmpty { call.send(codec.encode(head, events: [last])) }
        }
        return reader.isAtEnd
    }

    private mutating func nextPart(_ codec: Wire.Codec) -> Bytes {
        var (changes, bytes, looks) = ([KeyChange](), 0, 0)
        reader.read(withBefore: form.wantsBefore) { [form] change in
            looks += 1
            if let change, form.takes(change) {
                bytes += change.size
                changes.append(change)
            }
            return bytes < Self.partBytes && looks < Self.looksPerPart
        }
        return codec.encodeEtcdEvents(changes, partBytes: .max).first ?? Bytes()
    }
}
