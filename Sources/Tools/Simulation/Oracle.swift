import Base
import Consensus
import Keyspace
import Replica
import Storage

/// What must be true of all members together, gathered as they go. Each step costs what it changed, never the log.
struct Oracle {
    /// By index, from 1: the term of the committed entry, the term in which it was committed, the keyspace after it.
    var committed: [UInt64] = []
    var committedIn: [UInt64] = []
    /// By index: who voted in the configuration that was in force for whoever committed it.
    var committedBy: [MemberSet] = []
    /// Every configuration that stands in anybody's log, by index and term, and those that are committed.
    private var configurations: [(term: UInt64, known: KnownConfiguration)] = []
    private(set) var committedConfigurations: [KnownConfiguration]
    var digests: [UInt64] = []
    /// By revision, from 1: the index of the entry that made it.
    var indexOfRevision: [Int] = []
    var chronicle = Chronicle()
    var lockQueue = LockRecord()
    var quotas = QuotaModel()
    /// By term: who led it.
    var leaders: [UInt64: Int] = [:]
    /// By term and candidate, the members that granted it a vote, or a pre-vote.
    var ballots: [Ballot: MemberSet] = [:]
    /// The highest term that anybody campaigned in.
    var highestCampaign: UInt64 = 0
    /// By member: the last vote that it gave away.
    var votes: [(term: UInt64, candidate: MemberID)]
    /// Every entry that was ever appended anywhere, by index: one for each term that it came in.
    private var firstNote: [Int32] = []
    private var notes: [Note] = []
    /// Members that the cluster may have to do without: stopped for good, or their disk was damaged, wiped or written in a
    /// way that we do not assume, so that they may refuse to start.
    var mayBeLost = MemberSet()
    /// Those among them whose directory was put back: others may count on entries that they no longer have.
    var putBack = MemberSet()
    /// Members that `Fault.decay` has met, until they run again. Each may hold the last copy of a record.
    var decayed = MemberSet()

    private struct Note {
        var term: UInt64
        var previousTerm: UInt64
        var content: UInt64
        /// The digest of the command that it carries; 0: none.
        var command: UInt64
        /// The client's operation that it carries; -1 when its bytes do not tell.
        var operation: Int32
        /// The lowest sequence of its session whose answer the client awaits; 0: it does not say.
        var awaited: UInt64
        var hasAllowance: Bool
        var next: Int32
        /// When it was first appended.
        var appendedAt: UInt64
        /// The least by which the log's time was ahead of the fastest clock at this entry or one before it, in milliseconds.
        var leastLeadMs = Int64.max
    }

    /// By the digest of an encoded command that nobody else can ask for: the client's operation.
    var operations: [UInt64: Int32] = [:]

    init(members: Int, _ first: KnownConfiguration) {
        votes = Array(repeating: (0, 0), count: members + 1)
        committedConfigurations = [first]
    }

    // MARK: Configurations

    /// The newest one that is committed.
    var inForce: KnownConfiguration { committedConfigurations[committedConfigurations.count - 1] }

    /// The one that holds when what is committed up to here is all.
    func configuration(asOf index: Int) -> KnownConfiguration {
        committedConfigurations.last { $0.index <= index } ?? committedConfigurations[0]
    }

    /// Of a log that has these terms, by index from 1: its configurations behind `covered`.
    func configurations(of terms: [UInt64], after covered: Int) -> [KnownConfiguration] {
        configurations.filter { $0.known.index > covered && $0.known.index <= terms.count && terms[$0.known.index - 1] == $0.term }
            .map(\.known).sorted { $0.index < $1.index }
    }

    mutating func note(_ known: KnownConfiguration, term: UInt64) {
        let isKnown = configurations.contains { $0.term == term && $0.known.index == known.index }
        if !isKnown { configurations.append((term, known)) }
    }

    /// An entry is committed, by these voters. True when it holds a configuration.
    mutating func commit(_ index: Int, _ term: UInt64, in leaderTerm: UInt64, by voters: MemberSet) -> Bool {
        committed.append(term)
        committedIn.append(leaderTerm)
        committedBy.append(voters)
        guard let found = configurations.last(where: { $0.known.index == index && $0.term == term }) else { return false }
        committedConfigurations.append(found.known)
        return true
    }

    var lastDigest: UInt64 { digests.last ?? 0 }

    /// "If two logs contain an entry with the same index and term, then the logs are identical in all entries up
    /// through the given index" (figure 3.2): by induction, when an entry is known by index and term, and with it the
    /// term before. False when it is not.
    mutating func note(_ entry: Entry, previousTerm: UInt64, at now: UInt64) -> Bool {
        let index = Int(entry.index.rawValue)
        var content: UInt64 = 0
        entry.packed.withUnsafeBytes { content.fold($0) }
        if let known = note(at: index, entry.term.rawValue) { return known.previousTerm == previousTerm && known.content == content }
        while firstNote.count <= index { firstNote.append(-1) }
        let (awaited, command) = Self.content(of: entry)
        notes.append(
            Note(
                term: entry.term.rawValue, previousTerm: previousTerm, content: content, command: command,
                operation: command == 0 ? -1 : operations[command] ?? -1, awaited: awaited,
                hasAllowance: Command.hasAllowance(version: entry.version), next: firstNote[index], appendedAt: now))
        firstNote[index] = Int32(notes.count - 1)
        return true
    }

    /// By how much the log's time has advanced more than `clockMs` since any earlier entry of that log. Call it after `note`.
    mutating func timeGained(by entry: Entry, clockMs: UInt64) -> Int64 {
        let index = Int(entry.index.rawValue)
        // Only the member that appends it first gives it its time, and the first note of an index is the newest.
        let place = Int(firstNote[index])
        guard notes[place].leastLeadMs == .max else { return 0 }
        let lead = Int64(entry.timeMs) - Int64(clockMs)
        let least = min(lead, note(at: index - 1, notes[place].previousTerm)?.leastLeadMs ?? lead)
        notes[place].leastLeadMs = least
        return lead - least
    }

    /// What a command awaits, and its digest; zeros for other entries.
    private static func content(of entry: Entry) -> (awaited: UInt64, command: UInt64) {
        guard entry.kind == .command else { return (0, 0) }
        do {
            let outline = DeltaCommand(entry)?.outline
            let (awaited, _, command) = try Command.unfold(outline?.command ?? entry.data, version: outline?.version ?? entry.version)
            return (awaited, digest(of: command))
        } catch {
            return (0, 0)
        }
    }

    private func note(at index: Int, _ term: UInt64) -> Note? {
        guard index < firstNote.count else { return nil }
        var place = firstNote[index]
        while place >= 0, notes[Int(place)].term != term { place = notes[Int(place)].next }
        return place >= 0 ? notes[Int(place)] : nil
    }

    /// The client's operation of an entry, and what that awaits; nil when it cannot be told.
    func request(at index: Int, _ term: UInt64) -> (operation: Int, awaited: UInt64)? {
        guard let note = note(at: index, term), note.operation >= 0 else { return nil }
        return (Int(note.operation), note.awaited)
    }

    func operation(at index: Int, _ term: UInt64) -> Int? { request(at: index, term)?.operation }

    func hasAllowance(at index: Int, _ term: UInt64) -> Bool { note(at: index, term)?.hasAllowance == true }

    /// When an entry was first appended, and whether it is a command.
    func appended(_ index: Int, _ term: UInt64) -> (at: UInt64, isCommand: Bool)? {
        note(at: index, term).map { ($0.appendedAt, $0.command != 0) }
    }

    /// The digest of the command that made a revision; 0 when it is not known.
    func command(ofRevision revision: Int) -> UInt64 {
        let index = indexOfRevision[revision - 1]
        return note(at: index, committed[index - 1])?.command ?? 0
    }

    static func digest(of command: Bytes) -> UInt64 {
        var digest: UInt64 = 0
        command.withUnsafeBytes { digest.fold($0) }
        return digest
    }

    /// The last index that was committed in a term before `term`.
    func lastCommitted(before term: UInt64) -> Int {
        var count = committedIn.count
        while count > 0, committedIn[count - 1] >= term { count -= 1 }
        return count
    }
}
