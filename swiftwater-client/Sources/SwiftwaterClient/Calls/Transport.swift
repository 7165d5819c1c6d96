#if NIO
import SwiftwaterProtobuf
import Synchronization

/// The state that a client and its scopes share: members, sessions and credentials.
final class Transport: Sendable {
    /// A user, and the token that its password has earned.
    final class Credentials: Sendable {
        let user: Swiftwater.User?
        let token = Cached<String?>()

        init(_ user: Swiftwater.User?) { self.user = user }
    }

    let options: Swiftwater.Options
    let members: [Member]
    let telemetry: Telemetry
    let lifecycle = Lifecycle()
    let credentials: Mutex<Credentials>
    /// The position in `members` at which the next call starts.
    let preferred = Atomic(0)
    let session = Cached<Session>()
    /// A release must not wait behind the client's other writes.
    let releaseSession = Cached<Session>()
    /// Limits the streams that await their first message. Local ranges have their own limit, because they need no quorum.
    let openingStreams = Permits(32)
    let openingLocalStreams = Permits(32)
    /// Locks do without Lease.Contend until this instant.
    let contendPause = Mutex(Instant.now)
    let listings = Mutex(RecentListings())

    init(endpoints: [String], options: Swiftwater.Options) throws {
        guard !endpoints.isEmpty else { throw SwiftwaterError(.invalidArgument, "name at least one endpoint") }
        let options = try options.validated()
        let tls = try TLSLoader(options.tls)
        self.options = options
        members = try endpoints.map { try Member(endpoint: $0, options: options, tls: tls) }
        telemetry = Telemetry(options: options)
        credentials = Mutex(Credentials(options.user))
    }

    /// Runs the connections during `body`, and then stops the client.
    func run<Result>(_ body: () async throws -> Result) async throws -> Result {
        try lifecycle.start()
        let closed = Promise<Void>()
        let connections = spawn { [members] in
            await withDiscardingTaskGroup { group in
                for member in members { group.addTask { try? await member.run() } }
            }
            closed.succeed(())
        }
        let result = await outcome { try await body() }
        spawn {
            await self.lifecycle.stop()
            connections.cancel()
        }
        try await closed.valueDespiteCancellation()
        return try result.get()
    }

    func retry(within timeout: Duration, isUrgent: Bool = false) -> Retry {
        var retry = Retry(timeout: timeout, patience: options.attemptTimeout)
        retry.isUrgent = isUrgent
        return retry
    }

    /// Later calls start at the next member, and reach this one on a new connection.
    func leave(_ place: Int, on connection: Connection, after failure: Attempt.Failure) {
        guard !lifecycle.hasStopped else { return }
        telemetry.failed(members[place], reason: failure.message)
        if failure.code == .unavailable || failure.isUnknownCall { members[place].replace(connection) }
        _ = preferred.compareExchange(expected: place, desired: (place + 1) % members.count, ordering: .relaxed)
    }
}

/// Lets cleanup follow `work` whether or not it throws: `defer` cannot await.
func outcome<Success>(of work: () async throws -> Success) async -> Result<Success, any Error> {
    do { return .success(try await work()) } catch { return .failure(error) }
}
#endif
