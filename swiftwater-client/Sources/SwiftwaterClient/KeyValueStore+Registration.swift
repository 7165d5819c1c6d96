#if NIO
import SwiftwaterProtobuf

extension KeyValueStore {
    /// Stores a key, keeps it while `body` runs, and deletes it. If the program dies, the key expires after `ttl`.
    ///
    /// The key returns by itself after an outage, a lost lease or a deletion, and `body` goes on meanwhile. It also goes when the client
    /// stops.
    public func register<Result>(
        _ key: some KeyConvertible, value: Content, ttl: Duration = .seconds(10), _ body: () async throws -> Result
    ) async throws -> Result {
        let request = try namespace.setRequest(key.asKey, value, .never, keepTTL: false)
        let registration = Registration(request: request, ttl: ttl, timeout: timeout, transport: transport)
        let first = try await registration.store()
        let ended = Promise<Void>()
        let keeping = spawn {
            await registration.keep(first)
            ended.succeed(())
        }
        let result = await outcome(of: body)
        keeping.cancel()
        try await ended.valueDespiteCancellation()
        return try result.get()
    }
}

private struct Registration {
    typealias Stored = (kept: KeptLease, revision: Revision)

    /// The least time between two attempts to store the key.
    private static let interval = Duration.milliseconds(500)

    let request: ProtoSetRequest
    let ttl: Duration
    let timeout: Duration
    let transport: Transport

    func store() async throws -> Stored {
        let kept = try await transport.keepLease(ttl: ttl, within: timeout)
        var request = request
        request.lease = kept.lease.id
        do {
            return (kept, try await transport.write(RPC.set, request, transport.retry(within: timeout)).revision)
        } catch {
            await kept.revoke(waiting: kept.patience(transport.options.attemptTimeout))
            throw error
        }
    }

    /// Runs until the task is cancelled or the client stops.
    func keep(_ first: Stored) async {
        var current = first
        while true {
            let earliest = Instant.now + Self.interval
            guard await waitForLoss(of: current), (try? await pause(until: earliest)) != nil else { break }
            do {
                let successor = try await store()
                // The lost lease may still have had the key, so it goes only now.
                await current.kept.revoke(waiting: .zero)
                current = successor
            } catch let error as SwiftwaterError where error.code != .stopped && !Task.isCancelled {
                transport.telemetry.warn("cannot register a key again yet", ["key": "\(Key(data: request.key))", "reason": "\(error)"])
            } catch {
                break
            }
        }
        await current.kept.revoke(waiting: current.kept.patience(timeout))
    }

    /// Returns false if the registration has ended instead.
    private func waitForLoss(of stored: Stored) async -> Bool {
        let keyGuard = KeyGuard(Key(data: request.key), at: stored.revision, in: ClusterID(), under: stored.kept)
        defer { keyGuard.stop() }
        let interruption = Promise<SwiftwaterError>()
        stored.kept.onInterruption { interruption.succeed($0) }
        return (try? await interruption.value())?.code == .lost
    }
}
#endif
