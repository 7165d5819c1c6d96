"""Large values that are logged as deltas: what users and operators see of them. The simulator tests the rules."""

import json
import random

import httpx
import pytest
from archive_rig import Keys
from etcd import rpc_pb2 as rpc
from expect import equal, eventually
from rig import PATIENCE

pytestmark = pytest.mark.suite(seconds=15)
KEY = b"/registry/pods/default/web"
FIELDS = [f"field-{number}={random.Random(number).getrandbits(100):x}" for number in range(100)]


def value(generation):
    return ",".join([*FIELDS[:50], f"generation={generation}", *FIELDS[50:]]).encode()


def update(keys, generation, revision):
    """As kube-apiserver does it."""
    return keys.kv.Txn(rpc.TxnRequest(
        compare=[{"key": KEY, "target": "MOD", "result": "EQUAL", "mod_revision": revision}],
        success=[{"request_put": {"key": KEY, "value": value(generation)}}], failure=[{"request_range": {"key": KEY}}]), timeout=PATIENCE)


def updates(keys, generations, revision=0):
    for generation in generations:
        response = update(keys, generation, revision)
        assert response.succeeded
        revision = response.header.revision
    return revision


def inspected(cluster, member):
    """For each update in a stopped member's log: whether its entry is small, and its value."""
    lines = cluster.swiftwater("--output", "json", "inspect", member.data, "--records", status=0).stdout.splitlines()
    entries = [json.loads(line) for line in lines[:-1]]
    return [(entry["size"] < 250, entry["operations"][0]["value"].encode()) for entry in entries if entry.keys() & {"if", "delta"}]


@pytest.mark.main_path
def test_deltas_are_small_in_the_log_and_whole_for_readers(archiving):
    cluster, _ = archiving.cluster(members=3)
    keys = Keys(cluster.followers()[0].endpoint)
    revision = updates(keys, range(20))
    refused = update(keys, 99, revision - 1)
    equal((refused.succeeded, refused.responses[0].response_range.kvs[0].value), (False, value(19)))
    equal([keys.all(revision - back)[KEY][0] for back in range(20)], [value(19 - back) for back in range(20)])

    lines = cluster.cli("--output", "json", "request_log", at=[cluster.leader()]).splitlines()
    deltas = [entry for entry in map(json.loads, lines) if "delta" in entry]
    equal(len(deltas), 19)
    equal(deltas[-1]["delta"], {"key": KEY.decode(), "base_revision": revision - 1, "value_size": len(value(19))})
    assert all(entry["size"] < 250 and "operations" not in entry for entry in deltas)
    assert f"({len(value(19))} B, delta of revision {revision - 1}) set /registry/pods" in cluster.cli("request_log", at=[cluster.leader()])
    served = httpx.get(f"http://{cluster.leader().endpoint}/v1/cluster/log", params={"from_index": deltas[-1]["index"]}).json()
    equal(served["entries"][0]["delta"], deltas[-1]["delta"])

    cluster.wait_for_archive()
    leader = cluster.leader()
    cluster.kill()
    equal(inspected(cluster, leader), [(0 < generation < 20, value(generation)) for generation in [*range(20), 99]])
    equal(Keys(cluster.start().endpoints[0]).values(), {KEY: value(19)})
    cluster.kill()
    equal(archiving.restore("--at-revision", revision - 5)[KEY][0], value(14))


def test_inspect_takes_a_base_from_the_snapshot_when_the_log_has_lost_it(archiving):
    cluster, _ = archiving.cluster("--snapshot-after", "1MiB", members=3)
    leader = cluster.leader()
    keys = Keys(leader.endpoint)
    revision = updates(keys, range(3))

    def has_cut_its_log():
        keys.put(b"filler", random.randbytes(1_000_000))
        return not list(leader.data.rglob("segment-0000000000000001.log"))

    eventually(has_cut_its_log, "the log is cut", pause=0)
    cluster.cli("del", "filler")
    updates(keys, range(3, 6), revision)
    cluster.kill()
    equal(inspected(cluster, leader), [(True, value(generation)) for generation in range(3, 6)])
