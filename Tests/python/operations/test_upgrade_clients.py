"""Clients of this version and of the previous release share a cluster of both. scripts/upgrade-test runs this.

SWIFTWATER_CLIENTS chooses the new clients, as for the shared scenarios.
"""

import os
import shutil
import signal
from collections import deque
from pathlib import Path

import pytest
import test_client_rules
from client_drivers import Driver
from etcd_rig import ETCD_BIN
from expect import eventually
from members import Cluster
from rig import ROOT
from test_client_rules import sw, wait_for_queue

OLD = Path(os.environ.get("SWIFTWATER_OLD_BIN_DIR", "/nonexistent")).resolve()
OLD_COMMIT = "074259da"
# No lease expires during the test, so a contender that loses its place is at fault.
TTL = 600
pytestmark = [pytest.mark.suite(seconds=120, slow=True, stage="upgrade"),
              pytest.mark.skipif(not OLD.exists(), reason="needs the previous release: run scripts/upgrade-test")]
clients = test_client_rules.clients


@pytest.fixture
def cluster():
    """n1 and n2 are upgraded, and n3 runs the previous release."""
    cluster = Cluster(failover=True)
    for member in cluster.members:
        member.binaries = OLD
    with cluster:
        for member in cluster.members[:2]:
            member.stop()
            member.binaries = cluster.binaries
            member.start().wait_until_ready()
        yield cluster


class DriverContender:
    def __init__(self, driver):
        self.driver = driver

    def arrive(self):
        self.command = self.driver.start("lock", name="door", ttl=TTL)

    def has_spoken(self):
        return not self.command.is_silent

    def key(self):
        return self.command.until(event="held")["key"]

    def release(self):
        assert self.command.is_silent, "the holder has lost the lock"
        self.command.release()


class EtcdctlContender:
    def __init__(self, cluster):
        self.cluster = cluster
        self.output = cluster.directory / "etcdctl.out"

    def arrive(self):
        words = [f"--endpoints={','.join(self.cluster.endpoints)}", "lock", f"--ttl={TTL}", "door"]
        with self.output.open("w") as output:
            self.process = self.cluster.spawn("etcdctl", ETCD_BIN / "etcdctl", *words, stdout=output)

    def has_spoken(self):
        self.process.assert_running()
        return self.output.read_text().endswith("\n")

    def key(self):
        eventually(self.has_spoken, "etcdctl holds the lock")
        return self.output.read_text().split()[0]

    def release(self):
        assert self.process.stop(signal.SIGINT) == 0, self.process.log()


def old_contenders(cluster):
    archive = cluster.directory / "old.tar"
    cluster.run("git", "-C", ROOT, "archive", "-o", archive, OLD_COMMIT, "swiftwater-python/src", status=0)
    shutil.unpack_archive(archive, cluster.directory / "old")
    release = {"PYTHONPATH": cluster.directory / "old/swiftwater-python/src", "SWIFTWATER_PROGRAM": OLD / "swiftwater"}
    return [DriverContender(Driver(cluster, name, cluster.endpoints, env=release)) for name in ("python", "cli")]


def test_one_lock_has_one_holder_and_keeps_the_order_of_arrival_among_all_kinds_of_client(cluster, clients):
    db = cluster.enter_context(sw.Client(cluster.endpoints, timeout=60))
    new = [DriverContender(Driver(cluster, name, cluster.endpoints)) for name in clients]
    contenders = [new[0], *old_contenders(cluster), *new[1:], EtcdctlContender(cluster)]
    queue = deque()

    def arrive(contender):
        contender.arrive()
        wait_for_queue(db, "door", len(queue) + 1)
        queue.append((contender, max(db.range("door/"), key=lambda entry: entry.created).key.decode()))

    def take_turns(fault_while_held):
        """Each contender holds the lock once, and then joins the queue again."""
        for _ in contenders:
            holder, key = queue[0]
            assert holder.key() == key
            fault_while_held()
            assert [entry.key.decode() for entry in sorted(db.range("door/"), key=lambda entry: entry.created)] == [key for _, key in queue]
            queue.popleft()
            assert not any(waiter.has_spoken() for waiter, _ in queue), "the lock has two holders"
            holder.release()
            arrive(holder)

    def freeze_the_leader_once():
        if not frozen:
            frozen.append(cluster.leader())
            frozen[0].pause()

    cluster.cli("transfer-leadership", "n1")
    frozen = []
    for contender in contenders:
        arrive(contender)
    take_turns(freeze_the_leader_once)
    frozen[0].resume()
    take_turns(lambda: (cluster.kill(), cluster.start()))
