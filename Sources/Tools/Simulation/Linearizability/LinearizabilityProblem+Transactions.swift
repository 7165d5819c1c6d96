import Base
import Keyspace

import enum Keyspace.Operation

// Transactions that compare before they act, and transactions in others.
extension LinearizabilityProblem {
    /// The results of the branch that was done, and whether the comparisons held.
    typealias Answer = (results: [OperationResult], succeeded: Bool)

    /// Whether a comparison need not hold, as the transaction then goes another way.
    func isFork(_ place: Int32) -> Bool { steps[Int(place)].verb == .compare && detours[place] != nil }

    /// First the comparisons, then one branch and, where the answer does not say which of them was done, the other one. Without an
    /// answer nobody knows what came of it.
    mutating func ask(_ transaction: Transaction, _ answer: Answer?, _ scope: Scope) {
        guard !transaction.conditions.isEmpty else {
            return ask(transaction.operations, answer.map { $0.succeeded ? $0.results : [] }, scope)
        }
        let first = steps.count
        for condition in transaction.conditions { compare(Comparison(condition), scope) }
        let comparisons = Int32(first)..<Int32(steps.count)
        // Some are of keys that are left out: what is left decides nothing.
        let isWhole = comparisons.count == transaction.conditions.count
        if let answer, !answer.succeeded, !isWhole {
            steps.removeLast(comparisons.count)
            return ask(transaction.otherwise, answer.results, scope)
        }
        if answer?.succeeded != false { ask(transaction.operations, answer?.results, scope) }
        guard answer?.succeeded != true, isWhole else { return }
        // Behind the first branch: around the other one, or nowhere when this one was not done.
        let fork = Int32(steps.count)
        steps.append(Step(key: steps[first].key, verb: .compare, seen: .impossible))
        for comparison in comparisons { detours[comparison] = fork + 1 }
        ask(transaction.otherwise, answer?.results, scope)
        detours[fork] = answer == nil ? Int32(steps.count) : .max
    }

    private mutating func compare(_ comparison: Comparison, _ scope: Scope) {
        guard let key = number(of: comparison.key, in: scope) else { return }
        steps.append(Step(key: key, verb: .compare, seen: comparison.isOther ? .other(comparison.value) : .value(comparison.value)))
    }

    private mutating func ask(_ operations: [Operation], _ results: [OperationResult]?, _ scope: Scope) {
        let isTold = results?.count == operations.count
        for (place, operation) in operations.enumerated() {
            ask(operation, isTold ? results?[place] : nil, scope, impossible: results != nil && !isTold)
        }
    }
}

extension Transaction {
    /// Those that it compares or that either branch may touch; some more than once.
    var keys: [Bytes] {
        conditions.map { Comparison($0).key }
            + [operations, otherwise].joined().flatMap { operation -> [Bytes] in
                if case .transact(let inner) = operation { inner.keys } else { operation.key.map { [$0] } ?? [] }
            }
    }
}

extension Command {
    /// Whether the number of an operation says which one of it failed: there is one list of them and no other.
    var namesWhatFailed: Bool {
        guard case .transaction(let transaction) = self else { return true }
        return transaction.conditions.isEmpty && transaction.operations.allSatisfy { if case .transact = $0 { false } else { true } }
    }
}
