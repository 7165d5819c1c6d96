#if NIO
import AsyncAlgorithms

/// A stream of elements from the cluster.
///
/// Each iteration makes its own call, which ends when the loop does. A slow loop makes the member wait, except in
/// ``KeyValueStore/follow(_:)`` and ``RangeView/updates``. A cancelled loop throws `CancellationError`, so that a part of a range never
/// passes for the whole.
public struct Feed<Element: Sendable>: AsyncSequence, Sendable {
    typealias NextBatch = @Sendable () async throws -> [Element]?

    /// Begins an iteration. The task, if any, is cancelled when the iteration ends.
    let start: @Sendable () -> (nextBatch: NextBatch, producer: Task<Void, Never>?)

    public func makeAsyncIterator() -> Iterator { Iterator(self) }

    public final class Iterator: AsyncIteratorProtocol {
        private let nextBatch: NextBatch
        private let producer: Task<Void, Never>?
        private var batch: ArraySlice<Element> = []

        fileprivate init(_ feed: Feed) { (nextBatch, producer) = feed.start() }

        deinit { producer?.cancel() }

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

extension Feed {
    /// `produce` sends batches of elements. `send` returns when the loop has taken the batch.
    init(_ produce: @escaping @Sendable (_ send: @escaping @Sendable ([Element]) async -> Void) async throws -> Void) {
        self.init(start: {
            let channel = AsyncThrowingChannel<[Element], any Error>()
            let producer = Task {
                do {
                    try await produce { await channel.send($0) }
                    channel.finish()
                } catch {
                    channel.fail(error)
                }
            }
            return ({ try await channel.first { _ in true } }, producer)
        })
    }
}
#endif
