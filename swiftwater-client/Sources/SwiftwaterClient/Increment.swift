#if NIO
import SwiftwaterProtobuf

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// An addition to a counter.
struct Increment: Hashable {
    let amount: Int64
    let ttl: Duration?
    let min: Int64?
    let max: Int64?

    func request(for key: Data) -> ProtoIncrementRequest {
        .with {
            $0.key = key
            $0.by = amount
            $0.ttlMs = ttl?.asTimeToLive ?? 0
            if let min { $0.min = min }
            if let max { $0.max = max }
        }
    }

    /// The sum, by the member's rules for a counter.
    func apply(to value: Value?, of key: Key) throws -> Int64 {
        let lower = min ?? .min
        let upper = max ?? .max
        guard lower <= upper else { throw SwiftwaterError(.invalidArgument, "the counter's min is greater than its max") }
        let text = value.map { $0.string ?? "" } ?? "0"
        guard text.utf8.count <= 20, !text.hasPrefix("+"), let current = Int64(text) else {
            throw SwiftwaterError(.failedPrecondition, "the value of '\(key)' is not a decimal 64-bit integer", reason: .notCounter)
        }
        let (sum, overflows) = current.addingReportingOverflow(amount)
        guard !overflows, (lower...upper).contains(sum) else {
            throw SwiftwaterError(.failedPrecondition, "the counter '\(key)' would leave its bounds", reason: .counterOutOfBounds)
        }
        return sum
    }
}
#endif
