"""The health and version routes answer as those of etcd 3.6, with and without a quorum.

AGAINST=etcd runs the tests against the etcd 3.6 that ETCD names.
"""

import http.client
import json
import socket

import httpx
import pytest
from etcd_stores import AGAINST_ETCD, Etcd
from expect import equal, eventually, true
from members import Cluster

pytestmark = pytest.mark.suite(quick=True, io_threads=2)

HEALTHY = (200, '{"health":"true","reason":""}')
OK = (200, "ok\n")
READY_CHECKS = ["data_corruption", "linearizable_read", "non_learner", "serializable_read"]


def start():
    return Etcd(3) if AGAINST_ETCD else Cluster()


@pytest.fixture(scope="module")
def cluster():
    with start() as cluster:
        yield cluster


def get(cluster, target, head="HTTP/1.0", method="GET"):
    host, port = cluster.endpoints[0].split(":")
    with socket.create_connection((host, int(port)), timeout=60) as connection:
        connection.sendall(f"{method} {target} {head}\r\n\r\n".encode())
        response = http.client.HTTPResponse(connection)
        response.begin()
        return response.status, response.read().decode()


def maintenance(cluster, call):
    return httpx.post(f"http://{cluster.endpoints[0]}/v3/maintenance/{call}", json={}, timeout=60).raise_for_status().json()


def test_any_host_or_none_is_answered(cluster):
    for head in ("HTTP/1.0", "HTTP/1.1\r\nHost: lb.example", "HTTP/1.1\r\nHost: etcd_1.svc:2379", "HTTP/1.1\r\nHost: "):
        equal(get(cluster, "/health", head), HEALTHY)
        equal(get(cluster, "/version", head)[0], 200)
        for path in ["/livez", "/livez/serializable_read", "/readyz"] + [f"/readyz/{name}" for name in READY_CHECKS]:
            equal((path, get(cluster, path, head)), (path, OK))


def test_version_and_status_are_those_of_3_6(cluster):
    version, status = json.loads(get(cluster, "/version")[1]), maintenance(cluster, "status")
    equal(version, {"etcdserver": status["version"], "etcdcluster": "3.6.0", "storage": "3.6.0"})
    equal((status["version"][:4], status["storageVersion"], status["downgradeInfo"]), ("3.6.", "3.6.0", {}))


def test_verbose_lists_the_checks_that_are_not_excluded(cluster):
    equal(get(cluster, "/livez?verbose"), (200, "[+]serializable_read ok\nok\n"))
    lines = get(cluster, "/readyz?verbose=1&exclude=data_corruption&exclude=unknown")[1].splitlines()
    equal(sorted(lines), [f"[+]{name} ok" for name in READY_CHECKS[1:]] + ["ok"])


def test_odd_parameters_are_ignored_and_other_methods_refused(cluster):
    equal(get(cluster, "/health?a=%zz&&=&exclude&exclude=%"), HEALTHY)
    equal([get(cluster, path, method="DELETE")[0] for path in ("/health", "/version", "/readyz")], [405] * 3)


def test_local_checks_pass_without_a_quorum(rig):
    cluster = rig.enter_context(start())
    for process in cluster.members[1:]:
        process.kill()
    eventually(lambda: get(cluster, "/health") == (503, '{"health":"false","reason":"RAFT NO LEADER"}\n'), "no leader")
    equal(get(cluster, "/health?exclude=NOSPACE&serializable=true"), HEALTHY)
    equal(get(cluster, "/health?serializable=false")[0], 503)
    for target in ("/livez", "/readyz/serializable_read", "/readyz?exclude=linearizable_read"):
        equal(get(cluster, target), OK)
    status, text = get(cluster, "/readyz")
    true(status == 503 and "[-]linearizable_read failed: " in text and "[+]serializable_read ok" in text, text)
    hashed = maintenance(cluster, "hashkv")
    equal((hashed["hash_revision"], hashed["compact_revision"]), ("1", "-1"))
