import Base
import Keyspace

// gRPC has one code, RESOURCE_EXHAUSTED, for overload, a full store and a request that is too large. HTTP tells them apart.
extension Failure {
    /// The same request may succeed when other clients are done.
    public var isOverload: Bool {
        code == .resourceExhausted && [.tooManyWaiting, .atLimit, .rateLimited, .tooManySignIns].contains(reason)
    }

    public var isOutOfSpace: Bool { reason == .diskFull || reason == .noSpace }

    /// For a request that outlasts a shutdown.
    public static let stopsInDoubt = inDoubt("this member is stopping")
}
