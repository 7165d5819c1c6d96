"""Rates for clients and prefixes, through every API. RateLimitTests has the rules."""

import grpc
import httpx
import pytest
from etcd import rpc_pb2 as rpc
from etcd_services import Watches
from expect import equal, eventually
from sized import Sized
from swiftwater.v1 import kv_pb2, kv_pb2_grpc
from tls import SecureCluster

pytestmark = pytest.mark.suite(seconds=15, io_threads=2)
# Too short to wait for a rate limit.
IMPATIENT = ["--timeout", "800ms"]


@pytest.fixture
def cluster():
    with Sized(1) as cluster:
        yield cluster


def refusals(method, request):
    """Of many calls at once, so that a slow machine exceeds the rate too."""
    calls = [method.future(request, timeout=60) for _ in range(100)]
    return [call.details() for call in calls if call.exception() and call.code() == grpc.StatusCode.RESOURCE_EXHAUSTED]


@pytest.mark.main_path
def test_a_client_is_limited_by_its_name_in_top_and_still_lives(cluster):
    store, read = cluster.stores[0], rpc.RangeRequest(key=b"jobs/1")
    cluster.cli("user", "limit", "127.0.0.9", "--requests", "1", status=2)
    cluster.cli("user", "limit", "127.0.0.1", "--requests", "1")
    refused = refusals(store.kv.Range, read)
    assert len(refused) > 50 and "127.0.0.1" in refused[0] and "1 request a second" in refused[0]
    lease = store.leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=600), timeout=60).ID
    equal(len(list(store.leases.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)] * 50), timeout=60))), 50)
    equal(refusals(store.kv.Range, rpc.RangeRequest(key=b"health")), [])
    equal(refusals(store.kv.Put, rpc.PutRequest(key=b"/registry/masterleases/a", lease=lease)), [])
    equal(refusals(store.maintenance.Status, rpc.StatusRequest()), [])
    equal({httpx.get(f"http://{cluster[0].endpoint}/{path}", timeout=60).status_code
           for path in ["readyz", "health", "metrics"] * 4}, {200})
    at_gate = refusals(store.cluster.MemberList, rpc.MemberListRequest())
    top = cluster.json("top", "--sort", "refused")
    equal([top[kind][0]["refused"] for kind in ("clients", "prefixes")], [len(refused + at_gate), len(refused)])
    eventually(lambda: "is limited to 1 request" in cluster[0].log(), "the log names the rule")
    cluster.cli("user", "limit", "127.0.0.1")
    equal(refusals(store.kv.Range, read), [])


@pytest.mark.parametrize("rule", ["quota set /jobs/", "user limit 127.0.0.1"])
def test_a_rate_keeps_no_lock_from_being_released(rule):
    """A lock may be released at another member than the one that granted it."""
    with Sized() as cluster:
        leader, follower = cluster.store(cluster.leader()), next(cluster.store(m) for m in cluster.members if m is not cluster.leader())
        leases = [leader.grant().ID for _ in range(20)]
        for number, lease in enumerate(leases * 3):
            leader.put(b"jobs/%d" % number, lease=lease)
        leader.put(b"jobs/plain")
        cluster.cli(*rule.split(), "--requests", "1")
        eventually(lambda: refusals(follower.kv.Put, rpc.PutRequest(key=b"/jobs/plain")), "the rate applies")
        for number, lease in enumerate(leases):
            follower.delete(b"jobs/%d" % number)
            key = b"/jobs/%d" % (number + 20)
            resign = rpc.TxnRequest(compare=[{"key": key, "version": 1}], success=[{"request_delete_range": {"key": key}}])
            assert follower.kv.Txn(resign, timeout=60).succeeded
            follower.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=60)
        assert len(refusals(follower.kv.DeleteRange, rpc.DeleteRangeRequest(key=b"/jobs/plain"))) > 50


def test_a_rate_delays_watches_that_resume_and_refuses_new_ones(cluster):
    store = cluster.stores[0]
    revision = store.put(b"k")
    cluster.cli("user", "limit", "127.0.0.1", "--requests", "20")
    request = kv_pb2.WatchRequest(key=b"/k", from_revision=revision)
    native = [kv_pb2_grpc.KVStub(store.channel).Watch(request, timeout=60) for _ in range(30)]
    with Watches(store) as stream:
        for _ in range(30):
            stream.create(key=b"/k", start_revision=revision)
        answers = [stream.next() for _ in range(60)]
        equal((sum(answer.created for answer in answers), sum(len(answer.events) for answer in answers)), (30, 30))
        equal([len(next(call).changes) for call in native], [1] * 30)
        store.put(b"other")
        for _ in range(300):
            stream.create(key=b"/k")
        assert any(stream.next().canceled for _ in range(300))


def test_a_certificate_is_a_client_too():
    with SecureCluster(1) as cluster:
        cluster.cli("set", "a", "1")
        cluster.cli("user", "limit", "ann", "--requests", "1")
        assert "is limited to" in cluster.try_cli(*IMPATIENT, input="get a\n" * 100, status=2).stderr


def test_the_command_line_waits_for_its_rate(cluster):
    cluster.cli("quota", "set", "jobs/", "--requests", "2")
    output = cluster.cli("--timeout", "60s", input="append jobs/1 x\nkeys jobs/\n" * 4)
    assert output.count("jobs/1") == 4 and cluster.json("--timeout", "60s", "get", "jobs/1")["value"] == "xxxx"


def test_a_prefix_has_its_rate_in_every_api_and_after_a_restart(cluster):
    cluster.cli("quota", "set", "jobs/", "--keys", "5")
    assert "--keys 5 no longer" in cluster.try_cli("quota", "set", "jobs/", "--requests", "1", status=0).stderr
    cluster.stop()
    store = cluster.start().stores[0]
    assert "jobs/" in refusals(store.kv.Put, rpc.PutRequest(key=b"jobs/1"))[0]
    equal(refusals(store.kv.Put, rpc.PutRequest(key=b"other")), [])
    for script in "get jobs/1", "keys jobs/", "du jobs/", "set jobs/1 x":
        assert "jobs/" in cluster.try_cli(*IMPATIENT, input=f"{script}\n" * 50, status=2).stderr
    for path, body in ("v1/kv/get", {"key": "jobs/1"}), ("v3/kv/range", {"key": "am9icy8x"}):
        answers = [httpx.post(f"http://{cluster[0].endpoint}/{path}", json=body, timeout=60) for _ in range(20)]
        assert any(answer.status_code == 429 and "retry-after" in answer.headers for answer in answers), path
    with pytest.raises(grpc.RpcError, match="jobs/"):
        for _ in range(50):
            list(store.kv.RangeStream(rpc.RangeRequest(key=b"jobs/", range_end=b"jobs0"), timeout=60))
    cluster.cli("quota", "remove", "jobs/")
    equal(refusals(store.kv.Put, rpc.PutRequest(key=b"jobs/1")), [])


def test_whoever_a_quota_refuses_sees_it_and_so_does_the_operator(cluster):
    for line in ["quota set t/ --each --keys 1", "quota set other/ --keys 1", "set t/ann/1 x", "set t/secret/1 x", "user add root",
                 "user grant root root", "user add ann", "role add own", "role grant own readwrite --prefix t/ann/", "user grant ann own",
                 "auth enable"]:
        cluster.cli(*line.split(), input="pw\n")
    cluster.cli("--user", "ann:pw", "set", "t/ann/2", "x", status=2)
    [rule] = cluster.json("--user", "ann:pw", "quota", "list")["quotas"]
    equal((rule["prefix"], [folder["name"] for folder in rule["folders"]]), ("t/", ["t/ann/"]))
    first = cluster.json("--user", "root:pw", "top", "--sort", "refused")["clients"][0]
    equal((first["name"], first["refused"]), ("ann", 1))
    eventually(lambda: "t/ann/" in cluster[0].log(), "the log names the prefix")
