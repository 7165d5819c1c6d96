"""Clusters with clients of etcd's API, and ways to fill them."""

import concurrent.futures

from etcd import rpc_pb2 as rpc
from etcd_services import Store
from members import Cluster


class Sized(Cluster):
    """`stores` has a client for each member, renewed by `start`. All use the same keys."""

    def start(self):
        self.stores = [Store(member.endpoint) for member in super().start().members]
        for store in self.stores:
            store.prefix = b"/"
        return self

    def store(self, member):
        return self.stores[self.members.index(member)]


def puts(folder, numbers, size=1, lease=0):
    request = rpc.TxnRequest()
    for number in numbers:
        put = request.success.add().request_put
        put.key, put.value, put.lease = b"/%s%07d" % (folder, number), bytes(size), lease
    return request


def batch_size(size):
    return max(1, min(128, 1_000_000 // size))


def fill(store, folder, keys, size=1, lease=0):
    """Returns the last revision."""
    def put(first):
        return store.kv.Txn(puts(folder, range(first, min(keys, first + batch_size(size))), size, lease), timeout=60).header.revision
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return max(pool.map(put, range(0, keys, batch_size(size))))


def count(store, folder, **more):
    return store.kv.Range(rpc.RangeRequest(**store.all(folder), count_only=True, **more), timeout=60).count
