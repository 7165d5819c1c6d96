import Base
import Keyspace
import Node
import Replica

import enum Keyspace.Operation

// What members say of the past.
extension World {
    private static let revisionsChecked = 4

    /// All members have applied the same. So they know the past from the same revision on, and each revision since then is as it was when
    /// it was new.
    func checkPast() {
        var first: (member: Int, earliest: UInt64?)?
        var revisions: [UInt64] = []
        for member in members {
            guard member.isUp, let process = member.process, Int(process.node.replica.appliedIndex.rawValue) == oracle.committed.count
            else { continue }
            let earliest = process.node.replica.earliestRevision
            if first == nil {
                first = (member.number, earliest)
                if let earliest { revisions = [earliest] + draw(Self.revisionsChecked, from: earliest) }
            }
            guard let first, first.earliest == earliest else {
                return report(
                    "past-revision", member,
                    "knows the past from revision \(earliest ?? 0) on, n\(first?.member ?? 0) from \(first?.earliest ?? 0)")
            }
            for revision in revisions {
                guard process.node.replica.digestOfEverything(at: revision) == oracle.chronicle.digest(at: revision) else {
                    return report("past-revision", member, "has another past at revision \(revision) than the store that was there then")
                }
            }
        }
    }

    private func draw(_ count: Int, from earliest: UInt64) -> [UInt64] {
        (0..<count).map { _ in earliest + networkDice.next(below: UInt64(oracle.indexOfRevision.count) - earliest + 1) }
    }

    // MARK: During the run

    /// Somebody reads a key as it was, alone or with a write behind it, or has the past forgotten.
    func actOnPast() {
        let changes = oracle.chronicle.changes.count
        let member = members[anyone(&sideDice) - 1]
        guard changes > 0, member.isUp, let process = member.process, process.node.replica.featureLevel >= .history else { return }
        let key = oracle.chronicle.changes[changes - 1 - Int(sideDice.next(below: UInt64(min(changes, 200))))].key
        let newest = UInt64(oracle.indexOfRevision.count)
        let revision = newest + 2 - sideDice.next(below: min(newest + 1, 200))
        let get = Operation.past(revision, .get(key: key))
        let body: Request.Body
        switch sideDice.next(below: 10) {
        case 0: body = .compact(to: revision)
        case 1...3:
            let command = Command.transaction(Transaction([get, .set(key: "p", value: .data("v"))]))
            body = .write(command.encode(), session: 0, sequence: 0)
        case 4: body = .read(.single(get), .local)
        default: body = .read(.single(get), .linearizable)
        }
        ask(member, body, for: .past(revision, key), until: member.clock.instant(at: now) + .seconds(1))
    }

    /// The key was as the log had made it at that revision; or the revision was compacted, or not yet there.
    func give(_ result: Answer.Result, toReaderOf key: Bytes, at revision: UInt64, _ member: Machine) {
        guard case .outcome(let outcome) = result, !outcome.isOutOfSpace else { return }
        let known = oracle.chronicle.earliest
        // The past that could be read when that was the newest revision, and now.
        let (before, after) = (known[oracle.indexOfRevision[Int(outcome.revision) - 1] - 1], known[known.count - 1])
        var isRight = false
        switch outcome.result {
        case .single(let read):
            isRight = revision >= before && read.digest(of: key) == oracle.chronicle.digest(of: key, at: revision)
        case .transaction(let results, _):
            isRight = revision >= before && results[0].digest(of: key) == oracle.chronicle.digest(of: key, at: revision)
        case .failed(let failure):
            switch failure.reason {
            case .revisionCompacted(let earliest): isRight = revision < earliest && (before...after).contains(earliest)
            case .revisionAhead(let newest): isRight = revision > newest && newest == outcome.revision
            default: break
            }
        case .compacted(let earliest):
            isRight = (before...after).contains(earliest)
            readBack(outcome, at: member)
        default: break
        }
        if !isRight { report("past-revision", member, "says of \(key) at revision \(revision), where it was not so: \(outcome.text)") }
    }
}

extension OperationResult {
    /// The digest of the key that a get has found, as `Chronicle` has it; nil when this answers something else.
    fileprivate func digest(of key: Bytes) -> UInt64? {
        guard case .value(let value, let modified, let created, let version, let lease) = self else { return nil }
        guard let value else { return 0 }
        return KeyEntry(key: key, value: value, created: created, modified: modified, version: version, lease: lease).digest
    }
}
