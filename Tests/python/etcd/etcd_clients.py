"""Clients of etcd that nobody here wrote, unmodified, at the work that they are used for.

    etcd_clients.py BINARIES

Each client uses each member of a cluster, and then writes and watches through a follower while the leader is killed. `etcd` instead of
BINARIES runs the same against real etcd: that tests this test.
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import threading
import time

# etcd3's messages were compiled long ago: only protobuf's own Python takes them.
if os.environ.get("PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION") != "python":
    os.execve(sys.executable, [sys.executable, *sys.argv], os.environ | {"PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "python"})

import aetcd  # noqa: E402
import etcd3  # noqa: E402

from cluster import Cluster  # noqa: E402
from etcd_http_clients import Etcd3gw, Tooz, host_and_port  # noqa: E402
from etcd_stores import ETCDCTL, Etcd, leader_of, wait_until_ready  # noqa: E402
from expect import equal, eventually, true  # noqa: E402
from runner import Runner  # noqa: E402

WRITES = 60


class Etcdctl:
    """The command line, 3.5 by default and Debian's 3.4."""

    def __init__(self, program, endpoints):
        self.program, self.endpoints = program, endpoints

    def start(self, *arguments, **options):
        return subprocess.Popen([self.program, "--endpoints", self.endpoints, *arguments], text=True, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, env=os.environ | {"ETCDCTL_API": "3"}, **options)

    def __call__(self, *arguments, stdin=None, status=0):
        process = self.start(*arguments, stdin=subprocess.PIPE)
        out, error = process.communicate(stdin, timeout=60)
        true(process.returncode == status, f"etcdctl {' '.join(arguments)}: status {process.returncode}: {out}{error}")
        return out

    def put(self, key, value):
        self("put", key, value)

    def get(self, key):
        return self("get", key, "--print-value-only").rstrip("\n")

    def use(self, space):
        self.put(f"{space}/a", "1")
        equal(self.get(f"{space}/a"), "1")
        equal(self("txn", stdin=f'value("{space}/a") = "1"\n\nput {space}/b 2\nget {space}/a\n\nget {space}/b\n\n'),
              f"SUCCESS\n\nOK\n\n{space}/a\n1\n")
        equal(self("get", "--prefix", space, "--keys-only", "--order=DESCEND").split(), [f"{space}/b", f"{space}/a"])
        watch = self.start("watch", "--prefix", space, "--rev=1", "--prev-kv")
        lease = self("lease", "grant", "100").split()[1]
        self("put", f"{space}/c", "3", f"--lease={lease}")
        true(f"attached keys([{space}/c])" in self("lease", "timetolive", lease, "--keys"), "the lease has its key")
        self("lease", "revoke", lease)
        told = [line for line in iter(watch.stdout.readline, f"{space}/c\n") if line.strip()]
        watch.terminate()
        equal(told[:3], ["PUT\n", f"{space}/a\n", "1\n"])
        equal(self("lock", f"{space}/lock", "echo", "held"), "held\n")
        equal(self("del", "--prefix", space), "2\n")
        members = json.loads(self("member", "list", "-w", "json"))["members"]
        equal(len(members), 3)
        with tempfile.TemporaryDirectory() as directory:
            self("snapshot", "save", f"{directory}/snapshot")
            true(os.path.getsize(f"{directory}/snapshot") > 0, "the snapshot is not empty")


class Etcd3:
    """python-etcd3: over gRPC, with threads."""

    def __init__(self, endpoint):
        self.client = etcd3.client(**host_and_port(endpoint), timeout=10)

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
        equal(other.acquire(timeout=10), True)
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
        except etcd3.exceptions.RevisionCompactedError as error:
            equal(error.compacted_revision, revision)
        client.delete_prefix(space)


class Aetcd:
    """aetcd: over gRPC, with asyncio."""

    def __init__(self, endpoint):
        self.endpoint = host_and_port(endpoint)

    def put(self, key, value):
        async def put():
            async with aetcd.Client(**self.endpoint, timeout=10) as client:
                await client.put(key.encode(), value.encode())
        asyncio.run(put())

    def get(self, key):
        async def get():
            async with aetcd.Client(**self.endpoint, timeout=10) as client:
                return (await client.get(key.encode())).value.decode()
        return asyncio.run(get())

    def use(self, space):
        asyncio.run(self.used(space.encode()))

    async def used(self, space):
        async with aetcd.Client(**self.endpoint, timeout=10) as client:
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


def write_on(cluster, make, space):
    """Writes through a follower, one after the other, while the leader is killed: each that was acknowledged is there."""
    leader = leader_of(cluster)
    client = make(cluster.endpoints[(leader + 1) % 3])
    for number in range(WRITES):
        if number == WRITES // 3:
            cluster.processes[leader].kill()
            cluster.processes[leader].wait()
        until = time.monotonic() + 30
        while True:
            try:
                client.put(f"{space}/{number}", f"value {number}")
                break
            except Exception as error:  # noqa: BLE001: each client has its own errors
                true(time.monotonic() < until, f"no write for 30 s: {error!r}")
                time.sleep(0.1)
    equal([client.get(f"{space}/{number}") for number in range(WRITES)], [f"value {number}" for number in range(WRITES)])
    cluster.restart(leader)
    wait_until_ready(cluster.endpoints[leader])


def main():
    clients = {"etcdctl": lambda endpoint: Etcdctl(ETCDCTL, endpoint), "etcd3": Etcd3, "aetcd": Aetcd, "etcd3gw": Etcd3gw, "tooz": Tooz}
    wanted = sys.argv[2].split(",") if len(sys.argv) > 2 else list(clients)
    runner = Runner()
    with (Etcd(3) if sys.argv[1] == "etcd" else Cluster(sys.argv[1])) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        for name in wanted:
            for i, endpoint in enumerate(cluster.endpoints):
                runner.check(f"{name} uses member {i + 1}", lambda: clients[name](endpoint).use(f"{name}{i}"))
            runner.check(f"{name} writes on while the leader is killed", write_on, cluster, clients[name], name)
        if runner.failures:
            print(cluster.logs())
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
