"""Clusters with flags and a memory cap, and ways to fill them through etcd's API."""

import concurrent.futures

from cluster import Cluster
from etcd_services import Store, rpc
from etcd_stores import wait_until_ready
from process_memory import memory_of


class Sized(Cluster):
    """`stores` has a client for each member. All use the same keys."""

    def __init__(self, binaries, *flags, members=3, cap=None):
        self.flags, self.cap = flags, cap
        super().__init__(binaries, members)

    def __enter__(self):
        self.connect()
        return self

    def arguments(self, i):
        cap = ["prlimit", f"--data={self.cap}", "--core=0"] if self.cap else []
        return [*cap, *super().arguments(i), *self.flags]

    def connect(self):
        for endpoint in self.endpoints:
            wait_until_ready(endpoint)
        self.stores = [Store(endpoint) for endpoint in self.endpoints]
        for store in self.stores:
            store.prefix = b"/"

    def kill(self, i):
        self.processes[i].kill()
        self.processes[i].wait()

    def status(self, i=0):
        return self.stores[i].maintenance.Status(rpc.StatusRequest(), timeout=20)

    def follower(self):
        return next(store for i, store in enumerate(self.stores) if (s := self.status(i)).leader != s.header.member_id)

    def mebibytes(self, field):
        return [memory_of(process, field) >> 20 for process in self.processes]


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
