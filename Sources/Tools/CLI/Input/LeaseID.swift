import Base
import Client
import Console
import Keyspace

/// A lease ID as typed: decimal as we print it, 16 hexadecimal digits as etcdctl prints it, or hexadecimal after `0x`.
struct LeaseID: Equatable, Sendable {
    var value: UInt64
    /// The hexadecimal reading of 16 decimal digits, which either program could have printed.
    var alternative: UInt64?

    init(_ word: Bytes, _ place: String) throws(UsageError) {
        let text = word.keyword
        let decimal = text.hasPrefix("0") ? nil : UInt64(text)
        let hex = text.hasPrefix("0x") ? UInt64(text.dropFirst(2), radix: 16) : text.count == 16 ? UInt64(text, radix: 16) : nil
        guard let value = decimal ?? hex, value > 0 else {
            throw UsageError(
                "\(place): invalid lease ID '\(word)'",
                hint: "use a decimal ID from `lease list`, etcdctl's 16 hexadecimal digits, or hexadecimal with 0x")
        }
        self.value = value
        alternative = decimal == nil ? nil : hex
    }
}

extension Runner {
    /// Runs a request with whichever reading of the ID names an existing lease.
    func run(_ request: Request, resolving id: LeaseID) async throws(ClientError) -> Printed {
        guard let hex = id.alternative, try await client.timeToLive(of: hex).lease.ttlMs > 0 else { return await run(request) }
        guard try await client.timeToLive(of: id.value).lease.ttlMs > 0 else { return await run(request.replacingLease(id.value, hex)) }
        return ToolError(
            "lease ID \(id.value) is ambiguous: it names one lease in decimal and another in hexadecimal",
            hint: "use 0x\(id.value) for the ID that etcdctl printed, or 0x\(String(id.value, radix: 16)) for the decimal one", code: .usage
        ).printed
    }
}

extension Request {
    /// Defers the choice to the cluster if `id` has two readings.
    func resolving(_ id: LeaseID?) -> Request {
        guard let id, id.alternative != nil else { return self }
        return .ambiguousLease(id, self)
    }

    fileprivate func replacingLease(_ old: UInt64, _ new: UInt64) -> Request {
        func inTransaction(_ transaction: Transaction) -> Transaction {
            Transaction(
                if: transaction.conditions, transaction.operations.map(inOperation), otherwise: transaction.otherwise.map(inOperation))
        }
        func inOperation(_ operation: Operation) -> Operation {
            switch operation {
            case .setLeased(let key, let value, .granted(old)): .setLeased(key: key, value: value, lease: .granted(id: new))
            case .transact(let inner): .transact(inTransaction(inner))
            default: operation
            }
        }
        switch self {
        case .lease(.keepAlive): return .lease(.keepAlive(id: new))
        case .lease(.renew): return .lease(.renew(id: new))
        case .lease(.revoke): return .lease(.revoke(id: new))
        case .lease(.show): return .lease(.show(id: new))
        case .operation(let operation): return .operation(inOperation(operation))
        case .transaction(let transaction): return .transaction(inTransaction(transaction))
        case .conditionalSet(let key, let value, let revision, _):
            return .conditionalSet(key: key, value: value, revision: revision, lease: .granted(id: new))
        case .ambiguousLease(let id, let inner): return .ambiguousLease(id, inner.replacingLease(old, new))
        default: return self
        }
    }
}
