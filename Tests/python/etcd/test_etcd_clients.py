"""Clients of etcd that nobody here wrote, unmodified, at the work that they are used for.

AGAINST=etcd runs the same against real etcd: that tests this test.
"""

import json
import os
import subprocess
import sys

import etcd_clients
import pytest
from etcd_http_clients import Etcd3gw, Tooz
from etcd_stores import ETCDCTL, PATIENT, store_under_test
from expect import equal, true
from rig import ROOT

pytestmark = pytest.mark.suite(seconds=50)
CLIENTS = ["etcdctl", "etcd3", "aetcd", "etcd3gw", "tooz"]


class Etcdctl:
    """The command line."""

    def __init__(self, rig, endpoint):
        self.rig, self.command = rig, [ETCDCTL, "--endpoints", endpoint, *PATIENT]

    def __call__(self, *arguments, stdin=None):
        return self.rig.run(*self.command, *arguments, input=stdin, status=0).stdout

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
        first = json.loads(self("get", f"{space}/a", "-w", "json"))["kvs"][0]["create_revision"]
        words = ["watch", "--prefix", space, f"--rev={first}", "--prev-kv"]
        watch = self.rig.spawn("etcdctl", *self.command, *words, stdout=subprocess.PIPE, text=True).child
        lease = self("lease", "grant", "600").split()[1]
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
        self("snapshot", "save", f"{space}.db")
        true(os.path.getsize(self.rig.directory / f"{space}.db") > 0, "the snapshot is not empty")


@pytest.fixture(scope="module")
def module_cluster():
    with store_under_test() as cluster:
        yield cluster


def work(cluster, name, member, *arguments):
    if name in ("etcd3", "aetcd"):
        # etcd3's messages were compiled long ago: only protobuf's own Python takes them.
        env = {"PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "python", "PYTHONPATH": ROOT / "Tests/python/support"}
        cluster.run(sys.executable, etcd_clients.__file__, name, member.endpoint, *arguments, env=env, status=0)
    else:
        make = {"etcdctl": lambda endpoint: Etcdctl(cluster, endpoint), "etcd3gw": Etcd3gw, "tooz": Tooz}[name]
        etcd_clients.work(make(member.endpoint), *arguments)


@pytest.mark.parametrize("place", range(3), ids=["n1", "n2", "n3"])
@pytest.mark.parametrize("name", CLIENTS)
@pytest.mark.main_path
def test_a_client_uses_each_member(shared, name, place):
    work(shared, name, shared[place], f"{name}{place}")


@pytest.mark.parametrize("name", CLIENTS)
def test_a_client_writes_on_while_the_leader_is_killed(shared, name):
    leader = shared.leader()
    try:
        work(shared, name, next(member for member in shared.members if member is not leader), f"{name}-writes", leader.pid)
    finally:
        leader.kill()
        leader.start().wait_until_ready()
