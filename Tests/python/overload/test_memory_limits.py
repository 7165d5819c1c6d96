"""What a control group counts, and a limit that changes. A folder stands in for the group; test_guest has the real one."""

import re

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from expect import equal, eventually
from sized import Sized, count, fill
from stalled_watchers import stalled_watchers
from work import gauge

pytestmark = pytest.mark.suite(seconds=35, needs_root=True, io_threads=2)


def limit(member, mebibytes):
    group = member.rig.directory / f"{member.name}-group"
    (group / "memory").mkdir(parents=True, exist_ok=True)
    for name in "memory.max", "memory/memory.limit_in_bytes", "memory.swap.max", "memory/memory.swap.max":
        (group / "next").write_text(f"{0 if 'swap' in name else mebibytes << 20}\n")
        (group / "next").replace(group / name)
    member.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sys/fs/cgroup && exec "$@"', group]


@pytest.mark.parametrize("watchers", [20, 400])
def test_the_queues_of_stalled_watchers_are_counted_and_bounded(watchers):
    def queued():
        return sum(map(int, re.findall(r",w(\d+)", cluster.run("ss", "-tmnH", "src", member.endpoint, status=0).stdout)))
    with Sized(1, ["--memory", "256MiB"]) as cluster:
        with stalled_watchers((member := cluster[0]).endpoint, watchers):
            eventually(lambda: gauge(member, "watchers") == watchers, "all watch")
            fill(cluster.stores[0], b"k/", 500, 16_000)
            eventually(lambda: 1 << 20 < queued() <= gauge(member, "socket_bytes") <= 16 << 20, "they are counted, and small", pause=0.2)
            assert watchers > 20 or gauge(member, "watchers") == watchers
        eventually(lambda: gauge(member, "socket_bytes") < 64 << 10, "they are released", pause=0.2)


def test_the_quota_follows_the_limit_unless_it_was_given():
    cluster = Sized()
    cluster["n1"].flags += ["--memory", "1GiB"]
    cluster["n2"].flags += ["--quota", "300MiB"]
    for member in cluster.members:
        limit(member, 248)
    with cluster:
        cluster.cli("transfer-leadership", "n1")
        for mebibytes, quota in (148, 60), (448, 240):
            for member in cluster.members:
                limit(member, mebibytes)
            eventually(lambda quota=quota: {each.status().quota_bytes for each in cluster.members} == {quota << 20}, "the quota follows")
            eventually(lambda: re.search("down to 60 MiB by .* of n3", cluster["n1"].log()), "the log names the member")
        equal(gauge(cluster["n1"], "memory_budget_bytes"), 1 << 30)


def test_a_store_over_its_quota_starts_and_one_that_cannot_fit_says_what_it_needs():
    with Sized(1) as cluster:
        fill(cluster.stores[0], b"k/", 30_000, 3_500)
        (member := cluster[0]).stop()
        limit(member, 96)
        equal(member.start().wait_for_exit(), 64)
        needed = int(re.search(r"memory limit of 96 MiB: raise the limit to about (\d+) MiB", member.log())[1])
        assert 160 < needed < 500
        limit(member, 170)
        store = cluster.start().stores[0]
        eventually(lambda: "cannot grow" in member.log(), "it says that the store is over its quota")
        equal(count(store, b"k/"), 30_000)
        with pytest.raises(grpc.RpcError, match="space exceeded"):
            store.put(b"more")
        store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=60)
        store.put(b"more")
