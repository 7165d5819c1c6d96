import Admission
import Base
import Keyspace
@_exported import Watch

// Keeps the server compiling until it imports Watch and names clients by `Flow`.
extension WatchInput {
    public static func begin(_ id: WatchID, _ request: WatchRequest, from: UInt64, by caller: Caller, client: some StringProtocol) -> Self {
        .begin(id, request, from: from, by: caller, client: Flow(tenant: 0, connection: UInt64(truncatingIfNeeded: client.hashValue)))
    }
}

extension Request.Body {
    public static func slot(_ worker: Worker) -> Request.Body { .read(.single(.ping), .local) }
}
