import Archive
import Base
import Consensus
import Disk
import EventLoop
import Logging
import Node
import Replica

/// Keeps `VoterRetentions` in the data directory. Confined to the loop.
final class RetentionKeeper {
    private static let retryPause = Interval.seconds(60)

    private let file: MarkerFile
    private let draft: MarkerFile
    private let loop: Loop
    private let log: Logger
    private(set) var retentions: VoterRetentions
    private var saved: [String]
    /// `.never` while a save is under way.
    private var savesAt = Instant.zero

    init(in directory: String, on loop: Loop, log: Logger) {
        file = MarkerFile(".retentions", in: directory)
        draft = MarkerFile(".retentions-draft", in: directory)
        self.loop = loop
        self.log = log
        // An unreadable file only delays removals.
        saved = (try? file.lines()) ?? []
        retentions = VoterRetentions(lines: saved)
    }

    func review(_ node: borrowing Node, retention: Interval) {
        retentions.note(node.peerArchives, in: node.replica.configuration, own: node.replica.id, retention: retention)
        let lines = retentions.lines
        guard lines != saved, loop.now >= savesAt else { return }
        let isUnderWay = loop.work { [file, draft] in
            Result {
                try draft.write(lines)
                try draft.rename(to: file)
            }
        } then: { [self] result in
            switch result {
            case .success:
                saved = lines
                savesAt = .zero
            case .failure(let error):
                log.warning("cannot record the other members' archive retention, and will try again: \(error)")
                savesAt = loop.now + Self.retryPause
            }
        }
        if isUnderWay { savesAt = .never }
    }
}
