#if NIO
import SwiftwaterProtobuf
import Synchronization

/// The TCP connection that served a linearizable read. Its member has that read's revision, so it can serve that revision locally.
struct Source: Sendable {
    let connection: Connection
    private let disconnects: Int

    init(_ connection: Connection) {
        self.connection = connection
        disconnects = connection.state.disconnects.load(ordering: .relaxed)
    }

    /// gRPC reconnects by itself, perhaps to another store.
    var isIntact: Bool { connection.state.disconnects.load(ordering: .relaxed) == disconnects }
}

extension Transport {
    /// Reads at the source's revision: locally while calls still go to the source, and linearizably after any error.
    func get(_ request: ProtoGetRequest, from source: Source, _ retry: Retry) async throws -> ProtoGetResponse {
        var local = request
        local.consistency = .local
        var hasFailed = false
        return try await telemetry.measure(RPC.get.descriptor) { span in
            try await retrying(retry, span) { attempt in
                if !hasFailed, attempt.connection === source.connection, source.isIntact {
                    do {
                        let response = try await Attempt(beside: attempt).unary(RPC.get, local, in: .localRead)
                        if source.isIntact { return response }
                    } catch let failure as Attempt.Failure {
                        hasFailed = true
                        // The next attempt goes to another member.
                        if failure.code == .unavailable { throw failure }
                    }
                }
                return try await attempt.unary(RPC.get, request, in: .read)
            }
        }
    }
}
#endif
