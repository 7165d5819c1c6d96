"""Random actions from etcd's runbooks on three converted members. SWIFTWATER_SCALE multiplies the seeds."""

import collections
import contextlib
import itertools
import random
import shutil
import time

import grpc
import pytest
from etcd_rig import SCALE, initial_cluster
from expect import eventually
from mixed_load import ALL, Session
from switch_steps import FLAGS, add_again, assert_keeps_etcd_out, kill, restore, switched

pytestmark = pytest.mark.suite(seconds=60, io_threads=2)


class Operator:
    """Every cluster must keep what it has served or acknowledged. A new cluster needs a reason, which decides what it begins with."""

    def __init__(self, etcd, seed):
        self.etcd, self.random, self.numbers = etcd, random.Random(seed), itertools.count()
        self.members = switched(etcd, 3, FLAGS)
        self.keys = {self.members[0].status()["header"]["cluster_id"]: {b"k"}}
        self.wiped, self.restored, self.forced, self.saved = set(), set(), set(), set()

    def stop(self, member):
        self.random.choice([member.stop, member.kill])()

    def delete(self, member):
        member.kill()
        shutil.rmtree(member.data / "member", ignore_errors=True)
        self.wiped.add(member)

    def restore(self, member):
        member.kill()
        restore(member, "saved.db", self.members)
        self.restored.add(member)

    def force(self, member):
        member.kill()
        self.forced.add(member)
        member.arguments = ["--force-new-cluster"]
        member.start(wait=False)
        member.arguments = []

    def start_etcd(self, member):
        member.kill()
        if member not in self.wiped | self.restored:
            return assert_keeps_etcd_out(member)
        member.start(real=True, wait=False)
        eventually(lambda: not member.is_running or "now serving peer" in member.log(), "etcd starts or fails")
        member.kill()

    def probe(self, member):
        """Reads and writes through a member. Returns its cluster, or None if it does not serve."""
        call = Session(member)
        with call.channel, contextlib.suppress(grpc.RpcError):
            found = call.begin("Range", 0.5, **ALL).result()
            cluster, keys = found.header.cluster_id, {item.key for item in found.kvs}
            has_lost_majority = len(self.wiped) >= 2
            if cluster in self.keys:
                assert keys >= self.keys[cluster] or has_lost_majority, f"{member.name} misses acknowledged writes"
            else:
                is_saved = keys >= self.saved and self.mistake not in keys
                assert self.forced or has_lost_majority or len(self.restored) >= 2 and is_saved, "a cluster without a reason"
            if member in self.restored - self.wiped:
                assert self.mistake not in keys, f"{member.name} has dropped its snapshot"
            self.keys[cluster], key = keys, b"key%d" % next(self.numbers)
            call.begin("Put", 0.5, key=key).result()
            keys.add(key)
            self.latest = key
            return cluster

    def observe(self):
        """The members that serve, by cluster. Those that are right to wait never do, so this looks for a few election timeouts."""
        clusters, until = collections.defaultdict(set), time.monotonic() + 1.5
        while True:
            waiting = [m for m in self.members if m.is_running and not any(m in found for found in clusters.values())]
            if not waiting or time.monotonic() > until:
                return clusters
            for member in waiting:
                if cluster := self.probe(member):
                    clusters[cluster].add(member)
            time.sleep(0.1)

    def start(self, members):
        for member in members:
            if not member.is_running:
                member.start(wait=False)

    def round(self, actions):
        first = self.members[0]
        cluster = eventually(lambda: self.probe(first), "the cluster serves")
        first.ctl("snapshot", "save", "saved.db")
        self.saved = set(self.keys[cluster])
        eventually(lambda: self.probe(first), "the cluster serves")
        self.mistake = self.latest
        for action in actions:
            member = self.random.choice(self.members)
            print(action.__name__, member.name)
            action(member)
            self.start([each for each in self.members if self.random.random() < 0.5])
            self.observe()
        self.start(self.members)
        self.recover()

    def recover(self):
        """Replaces the members that were touched, or restores all if those are a majority."""
        self.observe()
        intact = [member for member in self.members if member not in self.wiped | self.restored | self.forced]
        if len(intact) >= 2:
            for member in intact:
                eventually(lambda member=member: self.probe(member), "an intact majority serves")
            for member in set(self.members) - set(intact):
                member.kill()
                add_again(member, to=intact)
            self.restored = set()
        else:
            kill(self.members)
            for member in self.members:
                self.restore(member)
            self.etcd.start(self.members)
        self.wiped, self.forced = set(), set()
        assert len({eventually(lambda member=member: self.probe(member), "every member serves") for member in self.members}) == 1
        self.restored = set()
        for member in self.members:
            member.flags |= {"initial-cluster": initial_cluster(self.members), "initial-cluster-state": "new"}


@pytest.mark.parametrize("seed", range(2 * SCALE))
def test_no_read_misses_an_acknowledged_write(etcd, seed):
    operator = Operator(etcd, seed)
    actions = [operator.stop, operator.delete, operator.restore, operator.force, operator.start_etcd] * 2
    operator.random.shuffle(actions)
    for part in actions[:2], actions[2:6], actions[6:]:
        operator.round(part)
