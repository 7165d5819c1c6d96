import Admission
import Base
import GRPC
import Health
import Keyspace
import Wire

extension Status {
    /// The numbers are the same on both sides.
    public init(_ failure: Failure) {
        self.init(StatusCode(rawValue: failure.code.rawValue) ?? .unknown, failure.message, reason: failure.reason)
    }
}

extension Metadata {
    /// Says that nothing was applied, and so that trying again is safe.
    package static let notApplied: Metadata = {
        var metadata = Metadata()
        metadata.add(notAppliedName, "1")
        return metadata
    }()

    public static let notAppliedName = "swiftwater-not-applied"
    public static let sessionExpiredName = "swiftwater-session-expired"

    /// For a refused `Status` call. Other calls go without, because many clients accept only 8 KiB of trailers.
    package static func refusal(with diagnosis: Diagnosis) -> Metadata {
        var trailers = notApplied
        trailers.add(binary: Wire.diagnosisTrailer, Wire.Codec().encode(diagnosis: diagnosis))
        return trailers
    }

    /// Says that the session is over that a request came in: it was not applied now, an earlier attempt may have been.
    static let sessionExpired: Metadata = {
        var metadata = Metadata()
        metadata.add(sessionExpiredName, "1")
        return metadata
    }()
}

extension ServerCall {
    package func fail(_ failure: Failure) {
        fail(Status(failure), trailers: failure.notApplied ? .notApplied : Metadata())
    }

    package func fail(_ failure: Wire.DecodeFailure) {
        fail(Status(.invalidArgument, failure.message), trailers: .notApplied)
    }
}

extension GRPCServer {
    /// A call with one request. One that cannot be read is refused.
    package func register(
        reading path: String, maxMessageBytes: Int? = nil,
        _ handle: @escaping (ServerCall, RawSpan) throws(Wire.DecodeFailure) -> Void
    ) {
        register(MethodPath(path), maxMessageBytes: maxMessageBytes) { call, span in
            do throws(Wire.DecodeFailure) { try handle(call, span) } catch { call.fail(error) }
        }
    }
}

extension Ledger {
    /// The error for a request that found `account` full.
    public func refusal(_ account: Account) -> Failure { Failure(.resourceExhausted, explainRefusal(account), reason: .atLimit) }
}
