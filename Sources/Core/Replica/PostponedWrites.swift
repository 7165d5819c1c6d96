import Base
import Consensus

/// Writes that a leader has had no time to judge. Users take turns.
///
/// Judging a write costs as much as judging its entry later. So a leader that proposes only judged writes adds no more of that work to
/// the log than it can apply, and the writes of other users do not wait behind it there.
struct PostponedWrites: Sendable {
    private var line = FairLine<Caller, Request>()
    /// How many writes of each session wait.
    private var sessions: [UInt64: Int] = [:]

    var isEmpty: Bool { line.isEmpty }

    /// Later writes of such a session must wait, too. Otherwise they would move its window past the earlier ones.
    func holdsWrite(of session: UInt64) -> Bool { !sessions.isEmpty && sessions[session] != nil }

    mutating func append(_ write: Request, of user: Caller) {
        line.append(write, of: user)
        count(write, 1)
    }

    mutating func popWithinTurn() -> Request? {
        guard let write = line.popWithinTurn() else { return nil }
        count(write, -1)
        return write
    }

    mutating func endTurn() { line.endTurn() }

    private mutating func count(_ write: Request, _ more: Int) {
        let session = write.body.proposal.sessionID
        guard session != 0 else { return }
        let count = sessions[session, default: 0] + more
        sessions[session] = count > 0 ? count : nil
    }
}
