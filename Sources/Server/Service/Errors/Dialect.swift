import Base
import GRPC
import Keyspace
import Wire

/// The API in whose words a call's errors are given.
public enum Dialect: Sendable {
    case native
    case etcd
    /// etcd's locks and elections, whose errors have etcd's text and no code.
    case etcdLock

    public func status(of failure: Failure) -> Status { self == .native ? Status(failure) : coded(Status(etcd: failure)) }

    /// A member that goes away keeps the code, as a stopping etcd does: clients then repeat the call at another member.
    fileprivate func coded(_ status: Status) -> Status {
        guard self == .etcdLock, status.reason != .stopping, status.reason != .removed else { return status }
        return Status(.unknown, status.message, reason: status.reason)
    }

    /// To etcd's clients a certificate without a user lacks permission, and an unknown token is a reason to sign in again.
    func status(of failure: Failure, hasToken: Bool) -> Status {
        status(of: self != .native && !hasToken && failure.reason == .unknownCaller ? AuthRefusal.denied.failure : failure)
    }
}

extension Call {
    public func fail(_ failure: Failure) { fail(Dismissal(failure: failure)) }

    public func fail(_ dismissal: Dismissal) {
        // The errors of locks have no code to tell by.
        if dialect == .etcdLock, !isClosed, dismissal.failure.code == .resourceExhausted { record.counts[.refused] = 1 }
        fail(dismissal.status(in: dialect, hasToken: visit?.hasToken ?? true), trailers: dismissal.trailers)
    }

    public func fail(_ failure: Wire.DecodeFailure) {
        if dialect != .native, case .malformed = failure { return fail(EtcdStatus.malformed(failure.message), trailers: .notApplied) }
        fail(Status(.invalidArgument, failure.message), trailers: .notApplied)
    }

    public func fail(_ failed: OperationFailure, inTransaction: Bool = false) {
        guard dialect == .native else { return fail(dialect.coded(Status(etcd: failed))) }
        let failure = failed.refusal(inTransaction: inTransaction)
        if case .sessionExpired = failed.reason { fail(Status(failure), trailers: .sessionExpired) } else { fail(failure) }
    }

    /// Nil after failing the call with the result's error.
    func value<Value>(of result: Result<Value, Failure>) -> Value? {
        switch result {
        case .success(let value): return value
        case .failure(let failure):
            fail(failure)
            return nil
        }
    }
}

/// Why a call is turned away.
public struct Dismissal: Error, Sendable {
    public var failure: Failure
    /// The client may try again after so many seconds.
    public var retryAfter: UInt64?
    /// The failure's message names a rule, which follows etcd's own words in its API.
    var namesRule = false

    public func status(in dialect: Dialect, hasToken: Bool = true) -> Status {
        let status = dialect.status(of: failure, hasToken: hasToken)
        return namesRule && dialect != .native
            ? Status(status.code, "\(status.message): \(failure.message)", reason: status.reason) : status
    }

    public var trailers: Metadata {
        var trailers = failure.notApplied ? Metadata.notApplied : Metadata()
        if let retryAfter { trailers.add("retry-after", "\(retryAfter)") }
        return trailers
    }
}
