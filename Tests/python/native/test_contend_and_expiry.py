"""The calls that the libraries' locks and expiry rest on, in gRPC and in JSON."""

import json

import grpc
import httpx
import pytest
from expect import eventually
from google.protobuf.message import Message
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, lease_pb2

pytestmark = [pytest.mark.suite(seconds=10), pytest.mark.cluster(members=1)]
METHODS = {
    "kv/get": ("KV/Get", kv_pb2.GetRequest, kv_pb2.GetResponse),
    "kv/set": ("KV/Set", kv_pb2.SetRequest, kv_pb2.SetResponse),
    "kv/transact": ("KV/Transact", kv_pb2.TransactRequest, kv_pb2.TransactResponse),
    "kv/gather": ("KV/Gather", kv_pb2.GatherRequest, kv_pb2.GatherResponse),
    "lease/grant": ("Lease/Grant", lease_pb2.LeaseGrantRequest, lease_pb2.LeaseGrantResponse),
    "lease/revoke": ("Lease/Revoke", lease_pb2.LeaseRevokeRequest, lease_pb2.LeaseRevokeResponse),
    "lease/expiry": ("Lease/Expiry", lease_pb2.ExpiryRequest, lease_pb2.ExpiryResponse),
    "lease/contend": ("Lease/Contend", lease_pb2.ContendRequest, lease_pb2.LockResponse),
    "lease/lock": ("Lease/Lock", lease_pb2.LockRequest, lease_pb2.LockResponse),
}
V = {"data": "v"}


def to_proto(value, name=""):
    if isinstance(value, dict):
        return {name: to_proto(each, name) for name, each in value.items()}
    if isinstance(value, list):
        return [to_proto(each) for each in value]
    return int(value) if name == "session_id" else value.encode() if isinstance(value, str) else value


def from_proto(value):
    if isinstance(value, Message):
        return {field.name: from_proto(each) for field, each in value.ListFields()}
    return value.decode() if isinstance(value, bytes) else value if isinstance(value, (int, str)) else [from_proto(each) for each in value]


class Api:
    """A call returns the fields of its first message, or the `code` and `reason` of its error."""

    def __init__(self, cluster, is_json, token=None):
        self.member, self.is_json, self.token = cluster[0], is_json, token

    def __call__(self, path, **fields):
        if self.is_json:
            headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
            with httpx.stream("POST", f"http://{self.member.endpoint}/v1/{path}", json=fields, headers=headers, timeout=60) as response:
                return json.loads(next(line for line in response.iter_lines() if "{" in line).removeprefix("data: "))
        method, request, response = METHODS[path]
        call = self.member.channel().unary_stream(f"/swiftwater.v1.{method}", request.SerializeToString, response.FromString)
        metadata = [("authorization", self.token)] if self.token else []
        try:
            return from_proto(next(call(request(**to_proto(fields)), timeout=60, metadata=metadata)))
        except grpc.RpcError as error:
            return {"code": error.code().name, "reason": dict(error.trailing_metadata()).get("swiftwater-reason")}


@pytest.fixture(params=["grpc", "json"])
def api(request, cluster):
    cluster[0].wait_until_founded()
    return Api(cluster, request.param == "json")


def request_ids(cluster):
    session = cluster_pb2_grpc.ClusterStub(cluster[0].channel()).OpenSession(cluster_pb2.OpenSessionRequest(), timeout=60).session_id
    return [{"session_id": str(session), "sequence": number} for number in range(1, 9)]


def log_length(cluster):
    return int(httpx.post(f"http://{cluster[0].endpoint}/v3/maintenance/status", json={}).json()["raftIndex"])


@pytest.mark.main_path
def test_a_contender_takes_one_entry_and_its_lease_ends_with_its_key(cluster, api):
    ids = request_ids(cluster)
    before = log_length(cluster)
    first = api("lease/contend", name="job", lease=0xA, ttl_ms=600_000, value=V, request_id=ids[0])
    second = api("lease/contend", name="job", lease=0xB, ttl_ms=600_000, request_id=ids[1])
    assert (first["held"], first["key"], second.get("held", False), second["token"]) == (True, "job/a", False, first["token"] + 1)
    assert not api("lease/lock", name="job", lease=0xB, token=second["token"]).get("held")
    assert log_length(cluster) == before + 2
    assert cluster.cli("get", "job/a") == "v\n"
    for name in "job", "other":
        assert api("lease/contend", name=name, lease=0xA, ttl_ms=1000, request_id=ids.pop())["code"] == "ALREADY_EXISTS"

    cluster.cli("del", "job/a")
    assert api("lease/revoke", id=0xA)["code"] == "NOT_FOUND"
    assert api("lease/lock", name="job", lease=0xB, token=second["token"])["held"]
    assert api("lease/contend", name="job", lease=0xA, ttl_ms=600_000, value=V, request_id=ids[0]) == first
    assert api("lease/lock", name="job", lease=0xA, token=first["token"])["code"] == "NOT_FOUND"
    assert cluster.cli("keys") == "job/b\n"


@pytest.mark.parametrize("has_arrived", [False, True])
def test_a_contender_that_was_given_up_never_queues(cluster, api, has_arrived):
    request = {"name": "job", "lease": 7, "ttl_ms": 600_000, "request_id": request_ids(cluster)[0]}
    if has_arrived:
        api("lease/contend", **request)
    assert api("lease/revoke", id=7, abandoned=request["request_id"]).get("code") == (None if has_arrived else "NOT_FOUND")
    api("lease/contend", **request)
    assert not api("kv/get", key="job/7").get("revision")


def test_a_contender_needs_all_of_its_fields(cluster, api):
    request = {"name": "job", "lease": 7, "ttl_ms": 1000, "request_id": request_ids(cluster)[0]}
    for missing in request:
        assert api("lease/contend", **{name: each for name, each in request.items() if name != missing})["code"] == "INVALID_ARGUMENT"
    assert api("lease/contend", **request | {"name": "n" * 1025})["code"] == "INVALID_ARGUMENT"


def test_only_the_lease_of_one_key_is_renewed(api):
    assert not api("lease/expiry", key="k", renew=True).get("exists")
    api("kv/set", key="k", value=V)
    assert [api("lease/expiry", key="k", renew=True).get(name, 0) for name in ("exists", "ttl_ms")] == [True, 0]

    api("kv/set", key="k", value=V, ttl_ms=600_000)
    eventually(lambda: api("lease/expiry", key="k")["left_ms"] < 599_900, "time passes")
    own = api("lease/expiry", key="k", renew=True)
    assert own["left_ms"] == own["ttl_ms"] == 600_000

    api("kv/set", key="second", value=V, lease=own["lease"])
    api("kv/set", key="granted", value=V, lease=api("lease/grant", ttl_ms=500_000)["id"])
    assert [api("lease/expiry", key=key, renew=True)["reason"] for key in ("k", "granted")] == ["sharedLease"] * 2
    assert api("lease/expiry", key="granted")["ttl_ms"] == 500_000


def test_a_renewal_needs_the_right_to_write(cluster, api):
    api("kv/set", key="open/k", value=V, ttl_ms=600_000)
    for words in ("user add root --no-password", "user grant root root", "role add app", "role grant app read open/ --prefix"):
        cluster.cli(*words.split())
    cluster.cli("user", "add", "ada", input="secret\n")
    cluster.cli("user", "grant", "ada", "app")
    cluster.cli("auth", "enable")
    api.token = cluster.cli("login", "ada", "--print", input="secret\n").strip()
    assert api("lease/expiry", key="open/k")["exists"]
    assert api("lease/expiry", key="open/k", renew=True)["code"] == "PERMISSION_DENIED"
    assert api("lease/expiry", key="shut/k")["code"] == api("kv/get", key="shut/k", without_value=True)["code"] == "PERMISSION_DENIED"


def test_a_set_keeps_the_expiry_of_an_existing_key(cluster, api):
    assert api("kv/set", key="k", value=V, keep_lease=True)["code"] == "FAILED_PRECONDITION"
    assert api("kv/set", key="k", value=V, may_create=True)["code"] == "INVALID_ARGUMENT"
    api("kv/set", key="k", value=V, keep_lease=True, may_create=True, ttl_ms=600_000)
    api("kv/set", key="k", value=V, keep_lease=True, may_create=True, ttl_ms=1000)
    api("kv/transact", operations=[{"set": {"key": "k", "value": {"data": "new"}, "keep_lease": True}}])
    assert (api("lease/expiry", key="k")["ttl_ms"], api("kv/get", key="k")["value"]) == (600_000, {"data": "new"})
    assert "set --keep-lease --ttl 10m k v" in cluster.cli("request_log")


def test_exists_and_set_if_absent_are_gathered(api):
    def if_absent(key):
        return {"transact": {"compare": [{"key": key, "created": 0}], "operations": [{"set": {"key": key, "value": V}}]}}

    revision = api("kv/set", key="large", value={"data": "x" * 100_000})["revision"]
    looks = [{"key": "large"}, {"key": "missing"}, {"key": "large", "at_revision": revision - 1}]
    found = api("kv/gather", calls=[{"get": look | {"without_value": True}} for look in looks])["results"]
    assert [(each["get"].get("revision", 0), "value" in each["get"]) for each in found] == [(revision, False), (0, False), (0, False)]

    reads = {"transact": {"operations": [{"get": {"key": "large"}}]}}
    falls_back = {"transact": if_absent("large")["transact"] | {"otherwise": [{"get": {"key": "large"}}]}}
    results = api("kv/gather", calls=[if_absent("new"), if_absent("large"), reads, falls_back])["results"]
    assert [bool(each["transact"].get("succeeded")) for each in results[:2]] == [True, False] and results[2:] == [{}, {}]


def test_a_transaction_reads_a_range(api):
    sets = [{"set": {"key": f"a/{name}", "value": {"data": name}}} for name in "xyz"]
    page = api("kv/transact", operations=[*sets, {"range": {"prefix": "a/", "start_after": "a/x", "limit": 1}}])["results"][3]["range"]
    assert ([(each["key"], each["value"]) for each in page["entries"]], page["count"], page["more"]) == ([("a/y", {"data": "y"})], 2, True)


def test_json_takes_an_item_in_base_64_if_it_is_text(cluster):
    api = Api(cluster, is_json=True)
    api("kv/set", key="k", value={"list": [{"base64": "w6Q="}]})
    assert api("kv/append", key="k", item={"base64": "/w=="})["code"] == "INVALID_ARGUMENT"
    assert api("kv/set", key="k", value={"list": [{"base64": "/w=="}]})["code"] == "INVALID_ARGUMENT"
    api("kv/append", key="k", item={"base64": "w7Y="})
    assert api("kv/get", key="k")["value"] == {"list": ["ä", "ö"]}
