"""Each feature with each other one: well-behaved clients beside a flood, through a rolling restart."""

import json
import os
import signal

import pytest
from disks import IS_LONG_RUN
from expect import eventually
from storm_bystanders import Bystanders
from storm_features import FEATURES, FeaturedCluster, combinations, label, pairs

pytestmark = pytest.mark.suite(seconds=60, heavy=True, long_run=True)
COMBINATIONS = combinations(int(os.environ.get("SWIFTWATER_SEED", 1)))


@pytest.mark.parametrize("seed", range(5))
def test_every_pair_of_features_occurs_in_a_few_combinations(seed):
    chosen = combinations(seed)
    assert set().union(*map(pairs, chosen)) >= pairs(FEATURES) | pairs(()) | set().union(*(pairs({each}) for each in FEATURES))
    assert chosen[0] | chosen[1] == set(FEATURES) and len(chosen) <= 9


@pytest.mark.parametrize("features", COMBINATIONS if IS_LONG_RUN else COMBINATIONS[:2], ids=label)
def test_well_behaved_clients_lose_nothing(etcd, features):
    cluster = FeaturedCluster(etcd, features)
    cluster.start()
    bystanders = Bystanders(cluster)
    flood = etcd.spawn("flood", *cluster.swiftwater("flood"), "--output", "json", "bench", "--follow", "--seconds", 600, "--clients", 6,
                       "--inflight", 16, "--keys", 4000, "--value-size", 4096)
    bystanders.wait_for_progress()
    for member in cluster.members:
        assert member.stop() == 0
        bystanders.wait_for_progress()
        member.start()
        bystanders.wait_for_progress()
    flood.assert_running()
    bystanders.verify()
    flood.stop(signal.SIGINT)
    assert len(cluster.administer("keys", "bench/").splitlines()) > 500, "the flood has hardly written"
    if "archive" in features:
        revision = bystanders.db.set("app/last", "")

        def is_archived():
            status = json.loads(etcd.swiftwater("--output", "json", "archive", "status", cluster.archive, status=0).stdout)
            return status["timelines"][0]["spans"][-1]["to"]["revision"] >= revision
        eventually(is_archived, "the last write is archived", pause=0.5)
        etcd.swiftwater("archive", "verify", cluster.archive, status=0)
