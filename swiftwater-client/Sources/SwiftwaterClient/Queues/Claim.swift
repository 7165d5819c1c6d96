#if NIO
import SwiftwaterProtobuf
import Synchronization

/// A job from its Take to its Finish.
final class Claim: Sendable {
    private static let longestError = 1024

    let job: ProtoJob
    let kept: KeptLease
    /// The lease is not the worker's, and ends with the claim.
    private let ownsLease: Bool
    private let interruption = Promise<Void>()
    private let committed = Atomic(false)

    init(_ job: ProtoJob, under kept: KeptLease, ownsLease: Bool) {
        self.job = job
        self.kept = kept
        self.ownsLease = ownsLease
    }

    var isCommitted: Bool { committed.load(ordering: .acquiring) }

    /// Throws if the handler was cancelled, even if it returns: many loops end without an error when they are cancelled.
    func run(timeout: Duration?, _ handler: @escaping @Sendable () async throws -> Void) async throws {
        try kept.check()
        let deadline = timeout.map { Instant.now + $0 }
        do {
            try await supervised(by: [{ try await self.interruption.value(until: deadline) }]) {
                try await handler()
                try Task.checkCancellation()
            }
        } catch is DeadlinePassed {
            throw SwiftwaterError(.unavailable, "the handler exceeded its timeout of \(timeout ?? .zero)")
        }
    }

    func interrupt(with error: any Error) { interruption.fail(error) }

    func didCommit() {
        committed.store(true, ordering: .releasing)
        release()
    }

    func release() { if ownsLease { kept.end() } }

    func result(error: String?) -> ProtoJobResult {
        .with {
            $0.name = job.name
            $0.token = job.token
            if let error { $0.error = String(decoding: error.utf8.prefix(Self.longestError), as: UTF8.self) }
        }
    }
}
#endif
