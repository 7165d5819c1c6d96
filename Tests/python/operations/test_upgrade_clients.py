"""Clients and members of this version meet those of 0.5.0. scripts/upgrade-test runs this.

SWIFTWATER_CLIENTS chooses the new clients, as for the shared scenarios.
"""

import os
import shutil
import signal
from collections import deque
from pathlib import Path

import pytest
import test_client_rules
from client_drivers import Driver, scenario
from etcd_rig import ETCD_BIN
from expect import eventually
from members import Cluster
from rig import ROOT, free_address
from test_client_rules import FOREVER, sw, wait_for_queue
from test_client_safety import NO_VIEWS

OLD = Path(os.environ.get("SWIFTWATER_OLD_BIN_DIR", "/nonexistent")).resolve()
OLD_COMMIT = "75c05b3f"
# No lease expires during the test, so a contender that loses its place is at fault.
TTL = 600
pytestmark = [pytest.mark.suite(seconds=120, slow=True, stage="upgrade"),
              pytest.mark.skipif(not OLD.exists(), reason="needs the programs of 0.5.0: run scripts/upgrade-test")]
clients = test_client_rules.clients


@pytest.fixture
def cluster(request):
    """Its members run 0.5.0, unless the test's `cluster` marker has options."""
    marker = request.node.get_closest_marker("cluster")
    cluster = Cluster(**marker.kwargs if marker else {})
    for member in [] if marker else cluster.members:
        member.binaries = OLD
    with cluster:
        yield cluster


def upgrade(cluster, *members):
    for member in members:
        member.stop()
        member.binaries = cluster.binaries
        member.start().wait_until_ready()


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
    return [DriverContender(Driver(cluster, name, cluster.endpoints, release=release)) for name in ("python", "cli")]


@pytest.mark.cluster(failover=True)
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


def start_sync(me, client):
    view = client.start("view", prefix=f"view-{me.name}")
    view.until(event="view")
    return client.start("sync_view", target=view.id)


def start_increments(me, **settings):
    return [me.connect(**settings).start("increment", key=me.name, in_transaction=in_transaction) for in_transaction in (False, True)]


@scenario(rule=9)
def test_a_new_call_asks_for_an_upgrade_if_no_member_knows_it(me, cluster):
    # A member that is down might know the call, so that is an outage.
    outage = {"endpoints": [*cluster.endpoints, free_address()], "timeout": 4}
    for settings, kinds in ({"timeout": FOREVER}, ["Refused", "Error"]), (outage, ["Unavailable"]):
        client = me.connect(**settings)
        calls = [client.start("lock", name=me.name, ttl=TTL), *([] if me.name in NO_VIEWS else [start_sync(me, client)])]
        # The command line reports the refusal of the members that answer, also beside one that is down.
        expected = ["Refused"] if me.name == "cli" else kinds
        for call in start_increments(me, **settings):
            assert "0.6.0" in call.fails(*expected)
        for call in calls:
            message = call.fails(*expected)
            assert "upgrade" in message and "0.6.0" in message, message
    me.together(lambda: None)
    assert cluster.cli("keys") == "" and not cluster.json("lease", "list")["leases"]


@scenario(rule=9)
def test_a_new_call_passes_over_old_members_and_a_counter_waits_for_the_finalized_upgrade(me, cluster):
    me.together(lambda: (upgrade(cluster, cluster[2]), cluster.cli("transfer-leadership", "n1")))
    # Each call has a new client, which begins with an old member.
    me.connect().hold(me.name).release()
    if me.name not in NO_VIEWS:
        cluster.cli("set", f"view-{me.name}", "x")
        assert start_sync(me, me.connect()).result() == {f"view-{me.name}": "x"}
    for call in start_increments(me, timeout=FOREVER):
        assert ("0.6.0" if me.name == "cli" else "finalize") in call.fails("Refused")
    me.together(lambda: upgrade(cluster, cluster[0], cluster[1]))
    for call in start_increments(me, timeout=FOREVER):
        assert "finalize" in call.fails("Refused")
    me.together(lambda: eventually(lambda: cluster.try_cli("upgrade", "finalize").returncode == 0, "the upgrade is finalized"))
    assert me.connect().call("increment", key=me.name) == 1
