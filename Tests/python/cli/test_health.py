"""`health`, `status`, `endpoint health` and `events` on real members. HealthCheckTests has the rules."""

import json
import re

import httpx
import pytest
from expect import eventually
from members import Cluster, Daemon
from rig import free_address


def verdict(cluster, start):
    """`status` ends with the same lines."""
    def agreed():
        done = cluster.try_cli("health", "--timeout", "1s")
        return re.match(start, done.stdout) and cluster.cli("status", "--timeout", "2s").endswith(done.stdout) and done
    return eventually(agreed, start)


@pytest.mark.main_path
@pytest.mark.cluster(failover=True)
def test_the_verdict_and_the_events_follow_an_outage(cluster):
    assert verdict(cluster, "healthy: n. leads.*all 3").returncode == 0
    assert cluster.cli("endpoint", "health", "--cluster", at=[cluster[0]]).count("is healthy") == 3
    (old := cluster.leader()).kill()
    assert verdict(cluster, f"degraded: .*{old.name} is unreachable\n.*Start {old.name}").returncode == 0
    assert [each["health"] for each in cluster.json("endpoint", "health", at=cluster.running)] == [True, True]
    assert f"{old.endpoint} is unhealthy" in cluster.try_cli("endpoint", "health", "--timeout", "1s", status=1).stderr
    events = cluster.try_cli("events", status=0)
    assert re.search(r"starts with version(?s:.*)Z  n. loses its leader: (?s:.*)becomes leader in term \d+, because n. ", events.stdout)
    assert f"no events from {old.name}" in events.stderr
    times = [each["time_ms"] for each in cluster.json("events")["events"]]
    assert times == sorted(times) and cluster.json("events", "--since", "1ms")["missing"][0]["member"] == old.name
    cluster.leader().kill()
    assert verdict(cluster, "down: no leader with a quorum").returncode == 2
    cluster.cli("endpoint", "health", "--timeout", "1s", at=cluster.running, status=1)
    eventually(lambda: "finds the cluster down" in cluster.cli("events"), "the outage is remembered")
    cluster.kill()
    assert cluster.cli("health", status=3).startswith("down: no member answers")


def test_a_leader_that_has_not_missed_its_frozen_followers_yet_is_down(cluster):
    for member in cluster.followers():
        member.pause()
    assert cluster.cli("health", "--timeout", "700ms", status=None).startswith("down")


def test_members_that_answer_are_not_unreachable():
    with Cluster(members=1, flags=["--log-level", "error"]) as cluster:
        waiting = Daemon(cluster, "n9", ["--join", free_address()]).start()
        eventually(lambda: "not serving: " in cluster.cli("status", at=[waiting], status=3), "it says why it waits")
        for line in "user add root", "user grant root root", "user add guest", "auth enable":
            cluster.cli(*line.split(), input="secret\n")
        status = cluster.cli("status", status=3)
        assert "sign-in required" in status and "unreachable" not in status and "down" not in status
        cluster.cli("health", status=2)
        cluster.cli("events", status=2)
        for route in "events", "samples":
            assert httpx.get(f"http://{cluster[0].endpoint}/v1/cluster/{route}", timeout=60).status_code == 401
        assert cluster.cli("--user", "guest:secret", "health").startswith("healthy")
        assert "becomes leader" in cluster.cli("--user", "guest:secret", "events")


def test_a_sign_in_without_a_quorum_ends_in_a_verdict():
    with Cluster(members=2, failover=True) as cluster:
        for line in "user add root", "user grant root root", "auth enable":
            cluster.cli(*line.split(), input="secret\n")
        assert "wrong name or password" in cluster.try_cli("--user", "root:guess", "health", status=2).stderr
        cluster[1].kill()
        as_root = "--user", "root:secret", "--timeout", "1s"
        eventually(lambda: "n2 cannot be reached" in " ".join(cluster.cli(*as_root, "status", status=2).split()), "the cause is printed")
        assert json.loads(cluster.cli(*as_root, "--output", "json", "health", status=2))["level"] == "down"
        etcdctl = {"ETCDCTL_USER": "root:secret", "ETCDCTL_ENDPOINTS": ",".join(cluster.endpoints)}
        assert cluster.cli("--timeout", "1s", "health", env=etcdctl, status=2).startswith("down: no quorum commits a sign-in")
        cluster.kill()
        assert cluster.cli(*as_root, "health", status=3).startswith("down: no member answers")


@pytest.mark.cluster(members=1, flags=["--quota", "1MiB"])
def test_a_full_store_serves_what_its_verdict_says(cluster):
    cluster.cli("set", "filler", "--file", "-", input="x" * ((1 << 20) + 10_000))
    assert "Reads and deletes work. Writes that grow the store fail" in cluster.cli("health")
    cluster.cli("set", "k", "v", status=2)
    cluster.cli("get", "filler")
    cluster.cli("del", "filler")
    assert cluster.cli("health").startswith("healthy")
