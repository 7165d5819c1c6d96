import Base
import GRPC
import Keyspace
import Wire

extension Client {
    /// The events that one member remembers, oldest first.
    public func notableEvents(at member: Endpoint) async throws(ClientError) -> [NotableEvent] {
        try read(try await ask(member, MethodPath(Wire.Path.clusterEvents), Bytes()), isWrite: false, codec.decodeNotableEvents)
    }

    /// Makes a linearizable read that every user may make, and that no rate limit refuses.
    package func confirmQuorum() async throws(ClientError) { _ = try await quotas() }

    /// One attempt at a read that only this member can answer.
    func ask(_ member: Endpoint, _ path: MethodPath, _ request: Bytes) async throws(ClientError) -> Bytes {
        let result = await attemptSignedIn(member, path, request, timeout: options.timeout)
        guard !result.isOK else { return result.message }
        var attempts: [ClientError.Attempt] = []
        attempts.note(member, ClientError.text(result.status))
        let verdict = Verdict(result.status, neverSent: result.neverSent, trailers: result.trailers, isSafe: true)
        throw ClientError(verdict == .rejected ? .rejected(result.status) : .noAnswer, attempts: attempts)
    }
}
