import Base
import GRPC
import Keyspace
import Node
import Replica
import Wire

/// What a call of the Lease service waits for.
enum LeaseCall {
    case grant
    case revoke
    case timeToLive(Wire.LeaseQuery)
}

// The Lease service (proto/swiftwater/v1/lease.proto).
extension Member {
    /// A keep-alive names one lease. Messages of streams are decoded as they arrive, so they must be short.
    static let keepAliveRequestBytes = 1 << 10

    /// Leases or keys of one answer, and bytes of these: gRPC libraries take 4 MiB.
    public static let mostListed = 10_000
    public static let leaseKeyBytes = 1 << 20

    func registerLeaseService() {
        server.register(reading: Wire.Path.leaseGrant) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let lease = try codec.decodeGrant(message)
            ask(.grantLease(lease.id, ttlMs: lease.ttlMs), by: call, for: .lease(call, .grant))
        }
        server.register(reading: Wire.Path.leaseRevoke) { [unowned self] call, message throws(Wire.DecodeFailure) in
            ask(write: .revokeLease(try codec.decodeRevoke(message)), by: call, for: .lease(call, .revoke))
        }
        server.register(reading: Wire.Path.leaseTimeToLive) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let query = try codec.decodeLeaseQuery(message)
            ask(.lease(.timeToLive(query.id)), by: call, for: .lease(call, .timeToLive(query)))
        }
        server.register(reading: Wire.Path.leaseList) { [unowned self] call, message throws(Wire.DecodeFailure) in
            let request = try codec.decodeLeaseList(message)
            read(for: call, .signedIn) { keyspace, _ in
                let (leases, hasMore) = keyspace.leases(request)
                return Wire.Codec().encodeLeases(leases, hasMore: hasMore)
            }
        }
        server.register(stream: MethodPath(Wire.Path.leaseKeepAlive), maxMessageBytes: Self.keepAliveRequestBytes) { [unowned self] call in
            acceptKeepAlives(call)
        }
    }

    func reply(to call: ServerCall, _ asked: LeaseCall, _ result: Answer.Result) {
        switch result.applied() {
        case .success(let outcome): reply(to: call, asked, outcome)
        case .failure(let failure): call.fail(failure)
        }
    }

    private func reply(to call: ServerCall, _ asked: LeaseCall, _ outcome: Outcome) {
        if case .revoke = asked { return call.reply(codec.encodeRevokeResponse(revision: outcome.revision)) }
        let lease: Lease
        do throws(Failure) { lease = try outcome.lease() } catch { return call.fail(error) }
        switch asked {
        case .grant: call.reply(codec.encodeGrantResponse(lease))
        case .timeToLive(let query) where query.wantsKeys && lease.ttlMs > 0:
            read(for: call, .readLease(lease.id)) { keyspace, _ in Wire.Codec().encode(keyspace.report(lease, after: query.after)) }
        case .timeToLive: call.reply(codec.encode(Wire.LeaseReport(lease)))
        case .revoke: break
        }
    }
}

extension Outcome {
    /// What a question about a lease, or for one, was answered: perhaps by another member.
    public func lease() throws(Failure) -> Lease {
        guard case .lease(let lease) = result else {
            throw Failure(.unknown, "the leader gave the answer to another question: is it of another version?", notApplied: false)
        }
        return lease
    }
}

extension FrozenKeyspace {
    /// A lease with the first of its keys behind `after`.
    public func report(_ lease: Lease, after: Bytes) -> Wire.LeaseReport {
        let keys = keys(ofLease: lease.id, after: after, most: Member.mostListed, maxBytes: Member.leaseKeyBytes)
        let hasMore = keys.last.map { !self.keys(ofLease: lease.id, after: $0, most: 1, maxBytes: .max).isEmpty } ?? false
        return Wire.LeaseReport(lease, keys: keys, hasMore: hasMore)
    }

    public func leases(_ request: Wire.LeaseListRequest) -> (leases: [Lease], hasMore: Bool) {
        let most = request.limit == 0 ? Member.mostListed : Int(min(request.limit, UInt64(Member.mostListed)))
        let leases = leases(after: request.after, most: most)
        return (leases, leases.last.map { !self.leases(after: $0.id, most: 1).isEmpty } ?? false)
    }
}
