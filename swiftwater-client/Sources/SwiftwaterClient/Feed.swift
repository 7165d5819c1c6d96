#if NIO
import AsyncAlgorithms

/// A stream of elements from the cluster.
///
/// Each iteration makes its own call, which ends when the loop does. A slow loop makes the member wait, except in
/// ``Swiftwater/follow(_:)``. A cancelled loop throws `CancellationError`, so that a part of a range never passes for the whole.
public struct Feed<Element: Sendable>: AsyncSequence, Sendable {
    /// Whether `send` returns at once, and replaces a batch that the loop has not taken. Such a feed ends only with an error.
    var keepsOnlyNewest = false
    /// Sends batches of elements. `send` normally returns when the loop has taken the batch.
    let produce: @Sendable (_ send: @escaping @Sendable ([Element]) async -> Void) async throws -> Void

    public func makeAsyncIterator() -> Iterator { Iterator(self) }

    private func start(send: @escaping @Sendable ([Element]) async -> Void, end: @escaping @Sendable ((any Error)?) -> Void)
        -> Task<Void, Never>
    {
        Task {
            do {
                try await produce(send)
                end(nil)
            } catch {
                end(error)
            }
        }
    }

    public final class Iterator: AsyncIteratorProtocol {
        private let nextBatch: @Sendable () async throws -> [Element]?
        private let producer: Task<Void, Never>
        private var batch: ArraySlice<Element> = []

        fileprivate init(_ feed: Feed) {
            if feed.keepsOnlyNewest {
                let (stream, newest) = AsyncThrowingStream<[Element], any Error>.makeStream(bufferingPolicy: .bufferingNewest(1))
                nextBatch = {
                    for try await batch in stream { return batch }
                    throw CancellationError()
                }
                producer = feed.start(send: { newest.yield($0) }, end: { newest.finish(throwing: $0) })
            } else {
                let channel = AsyncThrowingChannel<[Element], any Error>()
                nextBatch = { try await channel.first { _ in true } }
                producer = feed.start(send: { await channel.send($0) }, end: { $0.map(channel.fail) ?? channel.finish() })
            }
        }

        deinit { producer.cancel() }

        public func next(isolation actor: isolated (any Actor)? = #isolation) async throws -> Element? {
            while batch.isEmpty {
                guard let next = try await nextBatch() else {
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
