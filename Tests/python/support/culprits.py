"""Three clients that misbehave, among harmless ones. Each has its own certificate, and they use all members."""

from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs


def misbehave(cluster, harmless=50, rounds=60):
    def channels(name, endpoints=cluster.endpoints):
        if not (cluster.certificates.directory / f"{name}.crt").exists():
            cluster.certificates.make("client", name)
        return [cluster.enter_context(cluster.certificates.channel(endpoint, name)) for endpoint in endpoints]
    for number in range(harmless):
        (channel,) = channels(f"app{number}", [cluster.endpoints[number % len(cluster.endpoints)]])
        lease = stubs.LeaseStub(channel).LeaseGrant(rpc.LeaseGrantRequest(TTL=3600), timeout=60).ID
        for item in range(4):
            key = b"/apps/app%d/%d" % (number, item)
            stubs.KVStub(channel).Put(rpc.PutRequest(key=key, value=bytes(100), lease=lease), timeout=60)
            stubs.KVStub(channel).Range(rpc.RangeRequest(key=key), timeout=60)
    trios = list(zip(channels("hammer"), channels("lister"), channels("leaker"), strict=True))
    for number in range(rounds):
        hammer, lister, leaker = trios[number % len(trios)]
        for key in [b"/hot/%d" % item for item in range(5)]:
            create = rpc.TxnRequest(compare=[{"key": key, "target": "VERSION", "version": 0}], success=[{"request_put": {"key": key}}])
            stubs.KVStub(hammer).Txn(create, timeout=60)
        stubs.KVStub(lister).Range(rpc.RangeRequest(key=b"\0", range_end=b"\0"), timeout=60)
        stubs.LeaseStub(leaker).LeaseGrant(rpc.LeaseGrantRequest(TTL=3600), timeout=60)
