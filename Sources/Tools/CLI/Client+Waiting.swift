import Client
import Console

extension Client {
    /// Blocks until the requests of `body` are answered.
    package nonisolated func waiting<T: Sendable>(_ body: @escaping @Sendable () async throws(ClientError) -> T) throws(ToolError) -> T {
        let result: Result<T, ClientError> = blocking {
            do throws(ClientError) { return .success(try await body()) } catch { return .failure(error) }
        }
        do { return try result.get() } catch { throw ToolError("\(error)", code: error.kind == .noAnswer ? .noAnswer : .clusterError) }
    }
}
