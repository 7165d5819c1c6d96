import Base
import GRPC
import Keyspace
import Server
import Wire

// etcd's Lease service (proto/etcd/rpc.proto).
extension EtcdServices {
    /// In seconds: etcd's minimum with its default election timeout.
    private static let leastTTL: Int64 = 2

    func registerLeases(telling kv: EtcdKV) {
        unary("/etcdserverpb.Lease/LeaseGrant") { call, message throws(Wire.DecodeFailure) in
            let (id, ttl) = try call.codec.decodeEtcdGrant(message)
            // As etcd's, the server has the last word about a time that is too short.
            let (ttlMs, overflows) = UInt64(max(ttl, Self.leastTTL)).multipliedReportingOverflow(by: 1000)
            guard !overflows, ttlMs <= Lease.etcdTimesToLive.upperBound else { return call.fail(EtcdStatus.leaseTooLong) }
            call.store.leases.grant(call, id: id, ttlMs: ttlMs) { call.reply(call.codec.encodeEtcdGrant($0, call.header($1))) }
        }
        unary("/etcdserverpb.Lease/LeaseRevoke") { call, message throws(Wire.DecodeFailure) in
            call.store.leases.revoke(call, try call.codec.decodeEtcdRevoke(message), awaitsKeys: true) {
                call.reply(call.codec.encodeEtcdRevoke(kv.tell(call, of: $0)))
            }
        }
        unary("/etcdserverpb.Lease/LeaseTimeToLive") { call, message throws(Wire.DecodeFailure) in
            let (id, wantsKeys) = try call.codec.decodeEtcdTimeToLive(message)
            call.store.leases.timeToLive(call, id) { lease, revision in
                guard wantsKeys, lease.ttlMs > 0 else {
                    return call.reply(call.codec.encode(Wire.Etcd.LeaseReport(lease), call.header(revision)))
                }
                if let keys = call.store.leases.keysAtOnce(call, of: id, since: revision) {
                    return call.reply(call.codec.encode(Wire.Etcd.LeaseReport(lease, keys: keys), call.header))
                }
                call.reply(scanning: .readLease(id)) { keyspace, header in
                    let keys = keyspace.keys(ofLease: id, after: Bytes(), most: .max, maxBytes: .max)
                    return Wire.Codec().encode(Wire.Etcd.LeaseReport(lease, keys: keys), header)
                }
            }
        }
        unary("/etcdserverpb.Lease/LeaseLeases") { call, message throws(Wire.DecodeFailure) in
            try call.codec.decodeEtcdLeases(message)
            call.reply(scanning: .signedIn) { Wire.Codec().encodeEtcdLeases($0.leases(after: 0, most: .max), $1) }
        }
        stream("/etcdserverpb.Lease/LeaseKeepAlive", maxMessageBytes: Leases.keepAliveRequestBytes) { call in
            let codec = call.codec
            call.store.leases.serveKeepAlives(call, decode: codec.decodeEtcdKeepAlive) { codec.encodeEtcdKeepAlive($0, call.header($1)) }
        }
    }
}
