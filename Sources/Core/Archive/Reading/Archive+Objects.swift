import Base
import Keyspace

// Fetching objects, and checking each against its name.
extension Archive {
    private static let partBytes = 8 << 20
    /// What is fetched at once.
    private static let batch = (parts: 64, bytes: 32 << 20)

    /// Hands the objects to `take` in order, in parts. `take` returns false to stop.
    private func fetch(
        _ objects: some Sequence<ArchiveObject>, take: (ArchiveObject, Bytes, _ isLast: Bool) throws(ArchiveError) -> Bool
    ) throws(ArchiveError) {
        var parts = objects.flatMap { object in
            stride(from: 0, to: max(1, object.bytes), by: Self.partBytes).map { (object, $0..<min($0 + Self.partBytes, object.bytes)) }
        }[...]
        while !parts.isEmpty {
            var bytes = 0
            let batch = parts.prefix(Self.batch.parts).prefix {
                bytes += $0.1.count
                return bytes <= Self.batch.bytes
            }
            parts.removeFirst(batch.count)
            for ((object, range), bytes) in zip(batch, try store.get(batch.map { ObjectPart(path: $0.path, range: $1) })) {
                guard try take(object, bytes, range.upperBound == object.bytes) else { return }
            }
        }
    }

    /// `progress` is given the stored bytes as they are read.
    func read(base: ArchiveObject, into decoder: inout BackupDecoder, progress: (Int) -> Void) throws(ArchiveError) {
        var envelope = EnvelopeReader(path: base.path, cipher: cipher)
        try fetch([base]) { _, bytes, _ throws(ArchiveError) in
            envelope.feed(bytes)
            while let content = try envelope.next() {
                do { try decoder.feed(content) } catch { throw .damaged(base.path, "\(error)") }
            }
            progress(bytes.count)
            return true
        }
        try envelope.finish()
        let head: SnapshotHead
        do { head = try decoder.finishChecking() } catch { throw .damaged(base.path, "\(error)") }
        guard (head.index, head.term, head.revision) == (base.end.index, base.end.term, base.end.revision) else {
            throw .damaged(base.path, "it holds entry \(head.index) at revision \(head.revision), not what its name says")
        }
    }

    /// `take` returns false to stop.
    func read(segments: some Sequence<ArchiveObject>, take: (ArchiveObject, Segment) throws(ArchiveError) -> Bool) throws(ArchiveError) {
        var (begun, content): (EnvelopeReader?, [Bytes]) = (nil, [])
        try fetch(segments) { object, bytes, isLast throws(ArchiveError) in
            var envelope = begun.take() ?? EnvelopeReader(path: object.path, cipher: cipher)
            envelope.feed(bytes)
            while let piece = try envelope.next() { content.append(piece) }
            guard isLast else {
                begun = envelope
                return true
            }
            try envelope.finish()
            defer { content = [] }
            return try take(object, try Segment(decoding: Bytes(joining: content), as: object))
        }
    }
}

extension ArchiveError {
    static func foreign(_ object: ArchiveObject, after point: ArchivePoint) -> ArchiveError {
        .damaged(object.path, "it belongs to another history than entry \(point.index) before it")
    }
}
