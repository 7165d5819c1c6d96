import Base
import Keyspace

import enum Keyspace.Operation

// Ranges that are read or deleted, and puts that keep what is there.
extension LinearizabilityProblem {
    /// Of the keys that anybody ever touched, what each of the range held. `page` is nil when nobody told.
    mutating func ask(_ keys: KeyRange, _ verb: Step.Verb, _ page: KeyPage?, _ scope: Scope, impossible: Bool) {
        var next = 0
        for key in scope.sorted where keys.contains(key) {
            guard let number = number(of: key, in: scope) else { continue }
            guard let page else {
                steps.append(Step(key: number, verb: verb, seen: impossible ? .impossible : .nothing))
                continue
            }
            // A limit that was reached says nothing of the keys behind.
            if page.hasMore, next == page.entries.count { break }
            while scope.isClosed, next < page.entries.count, page.entries[next].key < key { next += 1 }
            let isThere = next < page.entries.count && page.entries[next].key == key
            steps.append(Step(key: number, verb: verb, seen: .value(isThere ? page.entries[next].value : nil)))
            if isThere { next += 1 }
        }
        // A key that nobody ever made, or keys out of order.
        if !scope.isClosed, let page, next < page.entries.count, let number = number(of: page.entries[next].key, in: scope) {
            steps.append(Step(key: number, verb: .observe, seen: .impossible))
        }
    }

    /// What was there, then what is. A value that is kept is written anew, as if nothing were appended to it.
    mutating func ask(_ put: KeyPut, _ result: OperationResult?, _ scope: Scope, impossible: Bool) {
        guard let key = number(of: put.key, in: scope) else { return }
        var seen = put.value == nil ? Step.Seen.exists(true) : .nothing
        if case .put(let before)? = result, put.wantsBefore { seen = .value(before?.value) }
        if impossible { seen = .impossible }
        steps.append(Step(key: key, verb: .observe, seen: seen))
        if put.value != nil {
            steps.append(Step(key: key, verb: .set, argument: put.value, seen: .nothing))
        } else {
            steps.append(Step(key: key, verb: .append, argument: .data(Bytes()), seen: .nothing))
        }
    }
}
