"""A gathered call is treated as a lone one, in gRPC and in JSON."""

import json

import grpc
import httpx
import pytest
from expect import eventually
from google.protobuf.json_format import MessageToDict
from members import Cluster
from swiftwater.v1 import cluster_pb2, cluster_pb2_grpc, kv_pb2, kv_pb2_grpc

pytestmark = pytest.mark.suite(seconds=20)
CODES = {code.value[0]: code.name for code in grpc.StatusCode}


class Grpc:
    """Calls are pairs of a name and the fields of JSON. Results are a code and the revision, length or value; None means "send alone"."""

    def __init__(self, cluster, token=None):
        self.kv = kv_pb2_grpc.KVStub(cluster[0].channel())
        self.options = {"timeout": 60, "metadata": [("authorization", token)] if token else []}

    def request(self, fields):
        def convert(name, value):
            if isinstance(value, dict):
                return {name: convert(name, each) for name, each in value.items()}
            return int(value) if name == "session_id" else value.encode() if isinstance(value, str) else value
        return convert("", fields)

    def result(self, name, response):
        found = getattr(response, {"get": "value", "set": "revision", "increment": "value"}.get(name, "length"))
        return "OK", found.data.decode() if name == "get" else found

    def alone(self, name, fields):
        try:
            request = getattr(kv_pb2, f"{name.title()}Request")(**self.request(fields))
            return self.result(name, getattr(self.kv, name.title())(request, **self.options))
        except grpc.RpcError as error:
            trailers = dict(error.trailing_metadata())
            return error.code().name, error.details(), trailers.get("swiftwater-reason"), "swiftwater-not-applied" in trailers

    def gather(self, calls):
        request = kv_pb2.GatherRequest(calls=[{name: self.request(fields)} for name, fields in calls])
        try:
            return [self.gathered(result) for result in self.kv.Gather(request, **self.options).results]
        except grpc.RpcError as error:
            return error.code().name

    def gathered(self, result):
        if (kind := result.WhichOneof("response")) != "error":
            return kind and self.result(kind, getattr(result, kind))
        trailers = {trailer.name: trailer.value for trailer in result.error.trailers}
        return CODES[result.error.code], result.error.message, trailers.get("swiftwater-reason"), "swiftwater-not-applied" in trailers


class Json:
    def __init__(self, cluster, token=None):
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.http = cluster.enter_context(httpx.Client(base_url=f"http://{cluster[0].endpoint}/v1/kv", headers=headers, timeout=60))

    def result(self, name, body):
        if "code" in body:
            return body["code"], body["message"], body.get("reason"), body["not_applied"]
        return "OK", body.get("value", {}).get("data", "") if name == "get" else body.get("value", body.get("length", body.get("revision")))

    def alone(self, name, fields):
        return self.result(name, self.http.post(name, json=fields).json())

    def gather(self, calls):
        body = self.http.post("gather", json={"calls": [{name: fields} for name, fields in calls]}).json()
        return body.get("code") or [self.result(*next(iter(result.items()))) if result else None for result in body["results"]]


@pytest.fixture
def cluster():
    cluster = Cluster(members=1)
    cluster[0].flags += ["--audit-log", str(cluster.directory / "audit"), "--audit-data"]
    with cluster:
        yield cluster


both = pytest.mark.parametrize("api", [Grpc, Json])


def get(key):
    return "get", {"key": key}


def put(key, value="v", **more):
    return "set", {"key": key, "value": {"data": value}, **more}


def audited(cluster, client):
    """The lines since the last call, without their times."""
    client.alone(*get("open/mark"))
    path = cluster.directory / "audit"
    eventually(lambda: "open/mark" in path.read_text(), "the audit log is written")
    lines = [json.loads(line) for line in path.read_text().splitlines()]
    path.write_text("")
    others = [line for line in lines if "open/mark" not in str(line["what"])]
    return sorted((line["user"] or "", line["call"], line["what"], line["outcome"]) for line in others)


@both
@pytest.mark.main_path
def test_each_call_has_its_own_result_and_log_entry(cluster, api):
    client = api(cluster)
    cluster.cli("set", "text", "words")
    failures = [("increment", {"key": "text"}), get(""), put("k", lease=7), ("get", {"key": "k", "at_revision": 99})]
    writes = [put("a"), put("b"), ("append", {"key": "a", "suffix": "xy"}), ("increment", {"key": "n", "by": 5})]
    refusals = [client.alone(*call) for call in failures]
    assert "OK" not in [refusal[0] for refusal in refusals]
    assert client.gather([*failures, *writes]) == [*refusals, ("OK", 3), ("OK", 4), ("OK", 3), ("OK", 5)]
    assert client.gather([get("a"), ("strlen", {"key": "text"}), get("missing")]) == [("OK", "vxy"), ("OK", 5), ("OK", "")]
    assert client.gather([]) == []
    assert client.gather([get("a")] * 257) == "INVALID_ARGUMENT"
    assert client.gather([put("a", "x" * 70_000)]) in ("INVALID_ARGUMENT", "RESOURCE_EXHAUSTED")


@both
def test_a_repeat_applies_once_whether_it_is_gathered_or_alone(cluster, api):
    client = api(cluster)
    session = cluster_pb2_grpc.ClusterStub(cluster[0].channel()).OpenSession(cluster_pb2.OpenSessionRequest(), timeout=60).session_id
    calls = [("increment", {"key": "n", "by": 1, "request_id": {"session_id": str(session), "sequence": n}}) for n in (1, 2, 3)]
    assert client.gather(calls[:2]) == [("OK", 1), ("OK", 2)]
    assert [client.alone(*calls[0]), *client.gather(calls[1:])] == [("OK", 1), ("OK", 2), ("OK", 3)]


def test_a_call_that_returns_a_previous_value_is_not_run(cluster):
    assert Grpc(cluster).gather([put("k", with_previous=True), get("k")]) == [None, ("OK", "")]
    assert Json(cluster).gather([put("k"), ("delete", {"key": "k"})]) == [("OK", 2), None]
    empty = kv_pb2.GatherRequest(calls=[{}])
    assert MessageToDict(Grpc(cluster).kv.Gather(empty, timeout=60)) == {"results": [{}]}
    assert cluster.cli("get", "k") == "v\n"


@both
def test_rights_and_audit_lines_are_those_of_lone_calls(cluster, api):
    for words in ("user add root --no-password", "user grant root root", "role add app", "role grant app readwrite open/ --prefix"):
        cluster.cli(*words.split())
    cluster.cli("user", "add", "ada", input="secret\n")
    cluster.cli("user", "grant", "ada", "app")
    cluster.cli("set", "open/large", "x" * 70_000)
    cluster.cli("auth", "enable")
    client = api(cluster, cluster.cli("login", "ada", "--print", input="secret\n").strip())
    calls = [("append", {"key": "open/a", "suffix": ""}), put("shut/a"), get("open/a"), get("shut/a"), get("open/large")]
    audited(cluster, client)
    lone = [client.alone(*call) for call in calls]
    lines = audited(cluster, client)
    assert [result[0] for result in lone] == ["OK", "PERMISSION_DENIED", "OK", "PERMISSION_DENIED", "OK"] and len(lines) == 5
    assert client.gather(calls) == [*lone[:4], None]
    client.alone(*calls[4])
    assert audited(cluster, client) == lines
    assert api(cluster).gather(calls) == "UNAUTHENTICATED"


@both
def test_rates_and_top_count_each_call_once(cluster, api):
    def requests_of(method, top):
        return sum(row["requests"] for row in top["methods"] if row["name"].lower().endswith(f"/{method}"))

    client = api(cluster)
    earlier = requests_of("get", cluster.json("top"))
    cluster.cli("set", "jobs/large", "x" * 70_000)
    cluster.cli("quota", "set", "jobs/", "--requests", "10")
    # Together, these would be far over the rate.
    for _ in range(10):
        assert client.gather([get("jobs/large")] * 5) == [None] * 5
    results = client.gather([get("jobs/a")] * 100 + [get("free/a")] * 30)
    refused = [result for result in results[:100] if result[0] != "OK"]
    assert 50 < len(refused) < 100 and {result[2] for result in refused} == {"rateLimited"}
    assert results[100:] == [("OK", "")] * 30
    top = cluster.json("top")
    assert requests_of("get", top) == earlier + 130 and requests_of("gather", top) == 0
    prefixes = {row["name"]: (row["requests"], row["refused"]) for row in top["prefixes"]}
    assert (prefixes["jobs/"], prefixes["free/"]) == ((101, len(refused)), (30, 0))


@pytest.mark.cluster(members=1)
def test_json_refuses_a_number_that_it_would_have_to_round(cluster):
    def increment(amount):
        call = '{"key": "n", "by": %s}' % amount
        alone = httpx.post(f"http://{cluster[0].endpoint}/v1/kv/increment", content=call).json()
        gathered = httpx.post(f"http://{cluster[0].endpoint}/v1/kv/gather", content='{"calls": [{"increment": %s}]}' % call).json()
        return alone.get("code"), gathered["results"][0].get("error", {}).get("code")

    assert increment("2e1") == (None, None)
    for amount in "-9223372036854775809", "9007199254740993.0":
        assert increment(amount) == ("INVALID_ARGUMENT", "INVALID_ARGUMENT")
