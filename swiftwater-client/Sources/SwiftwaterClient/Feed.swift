#if NIO
import AsyncAlgorithms

/// A stream of elements from the cluster.
///
/// Each iteration makes its own call, which ends when the loop does. A slow loop makes the member wait. A cancelled loop throws
/// `CancellationError`, so that a part of a range never passes for the whole.
public struct Feed<Element: Sendable>: AsyncSequence, Sendable {
    /// Sends batches of elements. `send` returns when the loop has taken the batch.
    let produce: @Sendable (_ send: @escaping @Sendable ([Element]) async -> Void) async throws -> Void

    public func makeAsyncIterator() -> Iterator { Iterator(self) }

    public final class Iterator: AsyncIteratorProtocol {
        private let channel = AsyncThrowingChannel<[Element], any Error>()
        private let producer: Task<Void, Never>
        private var batch: ArraySlice<Element> = []

        fileprivate init(_ feed: Feed) {
            producer = Task { [channel] in
                do {
                    try await feed.produce { await channel.send($0) }
                    channel.finish()
                } catch {
                    channel.fail(error)
                }
            }
        }

        deinit { producer.cancel() }

        public func next(isolation actor: isolated (any Actor)? = #isolation) async throws -> Element? {
            while batch.isEmpty {
                var batches = channel.makeAsyncIterator()
                guard let next = try await batches.next() else {
                    try Task.checkCancellation()
                    return nil
                }
                batch = next[...]
            }
            try Task.checkCancellation()
            return batch.popFirst()
        }
    }
}
#endif
