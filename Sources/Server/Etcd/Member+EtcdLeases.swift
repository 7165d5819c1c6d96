import Base
import GRPC
import Keyspace
import Node
import Replica
import Wire

// etcd's Lease service (proto/etcd/rpc.proto).
extension Member {
    /// In seconds: etcd's minimum with its default election timeout.
    private static let leastEtcdTTL: Int64 = 2

    func registerEtcdLeases() {
        server.register(etcd: "/etcdserverpb.Lease/LeaseGrant", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            grantLease(call, try codec.decodeEtcdGrant(message))
        }
        server.register(etcd: "/etcdserverpb.Lease/LeaseRevoke", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            revokeLease(call, try codec.decodeEtcdRevoke(message))
        }
        server.register(etcd: "/etcdserverpb.Lease/LeaseTimeToLive", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            tellTimeToLive(call, try codec.decodeEtcdTimeToLive(message))
        }
        server.register(etcd: "/etcdserverpb.Lease/LeaseLeases", of: self) { [unowned self] call, message throws(Wire.DecodeFailure) in
            try codec.decodeEtcdLeases(message)
            read(for: call, .signedIn) { keyspace, header in
                Wire.Codec().encodeEtcdLeases(keyspace.leases(after: 0, most: .max), header)
            }
        }
        server.register(stream: "/etcdserverpb.Lease/LeaseKeepAlive", maxMessageBytes: Self.keepAliveRequestBytes) { [unowned self] call in
            guard admitsEtcd(call) else { return }
            acceptKeepAlives(call, fromEtcd: true)
        }
    }

    private func grantLease(_ call: ServerCall, _ wanted: (id: UInt64, ttl: Int64)) {
        // As etcd's, the server has the last word about a time that is too short.
        let ttlMs = UInt64(max(wanted.ttl, Self.leastEtcdTTL)).multipliedReportingOverflow(by: 1000)
        guard !ttlMs.overflow, ttlMs.partialValue <= Lease.etcdTimesToLive.upperBound else { return call.fail(EtcdStatus.leaseTooLong) }
        ask(.grantLease(wanted.id, ttlMs: ttlMs.partialValue), for: call) { [self] outcome throws(Failure) in
            codec.encodeEtcdGrant(try outcome.lease(), etcdHeader(revision: outcome.revision))
        }
    }

    private func revokeLease(_ call: ServerCall, _ id: UInt64) {
        let isAtomic = node.replica.featureLevel >= .quotas
        let waiter = PendingCalls.Waiter.then { [self] result in
            do throws(Failure) {
                let outcome = try result.outcome.get()
                if case .failed(let failure) = outcome.result { return call.fail(Status(etcd: failure)) }
                toldRevision = max(toldRevision, outcome.revision)
                guard isAtomic else { return replyWhenGone(id, to: call, revokedAt: outcome.revision) }
                call.reply(codec.encodeEtcdRevoke(etcdHeader(revision: outcome.revision)))
            } catch {
                call.fail(Status(etcd: error))
            }
        }
        ask(write: .revokeLease(id), by: call, for: waiter)
    }

    /// Below `FeatureLevel.quotas` the keys of a large lease go in several entries: its client is answered after the last.
    /// `revokedAt` is nil once keys were seen to outlast that revision.
    private func replyWhenGone(_ id: UInt64, to call: ServerCall, revokedAt: UInt64?) {
        let waiter = PendingCalls.Waiter.then { [self] result in
            switch result.outcome {
            case .failure(let failure): call.fail(Status(etcd: failure))
            case .success where node.replica.isEnding(lease: id) && !call.isClosed: replyWhenGone(id, to: call, revokedAt: nil)
            case .success(let outcome): call.reply(codec.encodeEtcdRevoke(etcdHeader(revision: revokedAt ?? outcome.revision)))
            }
        }
        ask(Self.presentRevision, by: call, for: waiter)
    }

    private func tellTimeToLive(_ call: ServerCall, _ query: (id: UInt64, wantsKeys: Bool)) {
        let waiter = PendingCalls.Waiter.then { [self] result in
            do throws(Failure) {
                let outcome = try result.outcome.get()
                let lease = try outcome.lease()
                guard query.wantsKeys, lease.ttlMs > 0 else {
                    return call.reply(codec.encode(Wire.Etcd.LeaseReport(lease), etcdHeader(revision: outcome.revision)))
                }
                read(for: call, .readLease(lease.id)) { keyspace, header in
                    let keys = keyspace.keys(ofLease: lease.id, after: Bytes(), most: .max, maxBytes: .max)
                    return Wire.Codec().encode(Wire.Etcd.LeaseReport(lease, keys: keys), header)
                }
            } catch {
                call.fail(Status(etcd: error))
            }
        }
        ask(.lease(.timeToLive(query.id)), by: call, for: waiter)
    }
}
