import Base
import Consensus
import Keyspace

extension Archive {
    /// Enough for an object's first chunk.
    private static let headBytes = Envelope.chunkBytes + 1_024

    /// Whose the timeline is: each member of its newest base, as NAME=HOST:PORT. Empty without the key, or if that base cannot be read.
    public func members(of timeline: Timeline) -> [String] {
        guard timeline.keyID == cipher?.keyID, let head = try? headOfNewestBase(in: timeline),
            let configuration = try? Configuration(decoding: head.configuration)
        else { return [] }
        return configuration.members.map { "\($0.name)=\($0.address)" }.sorted()
    }

    /// Continues a line about the timeline.
    func membersText(of timeline: Timeline) -> String {
        let members = members(of: timeline)
        return members.isEmpty ? "" : ", members \(members.joined(separator: ", "))"
    }

    private func headOfNewestBase(in timeline: Timeline) throws -> SnapshotHead? {
        guard let base = try objects(.base, of: timeline).last else { return nil }
        var envelope = EnvelopeReader(path: base.path, cipher: cipher)
        envelope.feed(try store.get([ObjectPart(path: base.path, range: 0..<min(base.bytes, Self.headBytes))])[0])
        var decoder = BackupDecoder(checking: ())
        try decoder.feed(try envelope.next() ?? Bytes())
        // The decoder holds back the last bytes, which may be all of a small backup.
        if decoder.contentHead == nil { return try decoder.finishChecking() }
        return decoder.contentHead
    }
}
