"""Python's gRPC clients of etcd, unmodified, at the work that they are used for.

    etcd_clients.py etcd3|aetcd ENDPOINT SPACE [PID-OF-THE-LEADER]

Their protobuf descriptors clash with ours, so test_etcd_clients.py runs them in a process of their own.
"""

import asyncio
import os
import signal
import sys
import tempfile

from expect import equal, eventually, true
from rig import PATIENCE

WRITES = 60


def host_and_port(endpoint):
    host, port = endpoint.rsplit(":", 1)
    return {"host": host, "port": int(port)}


class Etcd3:
    """python-etcd3: over gRPC, with threads."""

    def __init__(self, endpoint):
        import etcd3
        self.compacted = etcd3.exceptions.RevisionCompactedError
        self.client = etcd3.client(**host_and_port(endpoint), timeout=PATIENCE)

    def put(self, key, value):
        self.client.put(key, value)

    def get(self, key):
        return self.client.get(key)[0].decode()

    def use(self, space):
        client, told = self.client, []
        watch = client.add_watch_prefix_callback(f"{space}/", lambda response: told.extend(response.events))
        self.put(f"{space}/a", "1")
        equal(client.replace(f"{space}/a", "1", "2"), True)
        equal(client.replace(f"{space}/a", "1", "3"), False)
        equal(client.put_if_not_exists(f"{space}/a", "4"), False)
        equal([(value, about.version) for value, about in client.get_prefix(space)], [(b"2", 2)])
        lease = client.lease(100)
        client.put(f"{space}/b", "5", lease=lease)
        equal(lease.keys, [f"{space}/b".encode()])
        equal(lease.refresh()[0].TTL, 100)
        lease.revoke()
        eventually(lambda: len(told) == 4, "four events")
        equal([(type(event).__name__, event.key.decode()) for event in told],
              [("PutEvent", f"{space}/a")] * 2 + [("PutEvent", f"{space}/b"), ("DeleteEvent", f"{space}/b")])
        client.cancel_watch(watch)
        lock, other = client.lock(f"{space}/lock", ttl=60), client.lock(f"{space}/lock", ttl=60)
        with lock:
            equal(other.acquire(timeout=1), False)
        equal(other.acquire(timeout=PATIENCE), True)
        other.release()
        equal(len(list(client.members)), 3)
        true(client.status().leader.name, "the status names the leader")
        with tempfile.TemporaryFile() as file:
            client.snapshot(file)
            true(file.tell() > 0, "the snapshot is not empty")
        revision = client.put(f"{space}/a", "6").header.revision
        client.compact(revision)
        events, _ = client.watch(f"{space}/a", start_revision=1)
        try:
            next(events)
            raise AssertionError("a compacted revision was watched")
        except self.compacted as error:
            equal(error.compacted_revision, revision)
        client.delete_prefix(space)


class Aetcd:
    """aetcd: over gRPC, with asyncio."""

    def __init__(self, endpoint):
        import aetcd
        self.connect = lambda: aetcd.Client(**host_and_port(endpoint), timeout=PATIENCE)

    def put(self, key, value):
        async def put():
            async with self.connect() as client:
                await client.put(key.encode(), value.encode())
        asyncio.run(put())

    def get(self, key):
        async def get():
            async with self.connect() as client:
                return (await client.get(key.encode())).value.decode()
        return asyncio.run(get())

    def use(self, space):
        asyncio.run(self.used(space.encode()))

    async def used(self, space):
        async with self.connect() as client:
            watch = await client.watch_prefix(space + b"/", prev_kv=True)
            await client.put(space + b"/a", b"1")
            equal(await client.replace(space + b"/a", b"1", b"2"), True)
            equal((await client.delete(space + b"/a", prev_kv=True)).prev_kv.value, b"2")
            told = []
            async for event in watch:
                told.append((event.kind, event.kv.value, event.prev_kv.value if event.prev_kv else None))
                if len(told) == 3:
                    break
            equal([kind for kind, _, _ in told], ["PUT", "PUT", "DELETE"])
            await watch.cancel()
            async with client.lock(space + b"/lock", ttl=60) as lock:
                equal(await lock.is_acquired(), True)
                equal(await client.lock(space + b"/lock", ttl=60).acquire(timeout=1), False)
            lease = await client.lease(100)
            for number in range(25):
                await client.put(space + b"/%02d" % number, b"x", lease=lease)
            found = await client.get_prefix(space + b"/", sort_order="descend")
            equal([item.key for item in found], [space + b"/%02d" % number for number in range(24, -1, -1)])
            equal(len((await client.get_lease_info(lease.id)).keys), 25)
            await lease.revoke()
            equal(len(list(await client.get_prefix(space + b"/"))), 0)
            equal(len([member async for member in client.members()]), 3)


def write_on(client, space, leader):
    """Writes through a follower, one after the other, while the leader is killed: each that was acknowledged is there."""
    for number in range(WRITES):
        def put(number=number):
            client.put(f"{space}/{number}", f"value {number}")
            return True

        if number == WRITES // 3:
            os.kill(leader, signal.SIGKILL)
        # Each client has its own errors.
        eventually(put, "the write is acknowledged", pause=0.1, ignoring=Exception)
    equal([client.get(f"{space}/{number}") for number in range(WRITES)], [f"value {number}" for number in range(WRITES)])


def work(client, space, leader=None):
    return write_on(client, space, int(leader)) if leader else client.use(space)


if __name__ == "__main__":
    work({"etcd3": Etcd3, "aetcd": Aetcd}[sys.argv[1]](sys.argv[2]), *sys.argv[3:])
