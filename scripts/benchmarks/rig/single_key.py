"""Each kind of request for a single key, in either API."""

from .client import Request, etcd_request, lease_pb, native_request
from .cluster import Cluster

KEY, LEASE = b"bench", 1 << 60
KINDS = ("writes", "reads", "transactions", "keepalives")


def prepare(cluster: Cluster, value_size: int) -> bytes:
    """Creates the key and the lease, and returns the value."""
    value = b"v" * value_size
    cluster.leader().etcd("KV/Put", key=KEY, value=value)
    cluster.leader().etcd("Lease/LeaseGrant", ID=LEASE, TTL=86_400)
    cluster.wait_until_serving()
    return value


def etcd_requests(value: bytes) -> dict[str, Request]:
    put = {"key": KEY, "value": value}
    return {
        "writes": etcd_request("KV/Put", **put),
        "reads": etcd_request("KV/Range", key=KEY),
        "transactions": etcd_request("KV/Txn", compare=[{"target": "VALUE", **put}], success=[{"request_put": put}]),
        "keepalives": etcd_request("Lease/LeaseKeepAlive", ID=LEASE),
    }


def native_requests(value: bytes) -> dict[str, Request]:
    put = {"key": KEY, "value": {"data": value}}
    return {
        "writes": native_request("Set", **put),
        "reads": native_request("Get", key=KEY),
        "transactions": native_request("Transact", compare=[put], operations=[{"set": put}]),
        "keepalives": Request("/swiftwater.v1.Lease/KeepAlive", lease_pb.LeaseKeepAliveRequest(id=LEASE).SerializeToString()),
    }
