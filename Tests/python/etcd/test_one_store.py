"""The native API, etcd's gRPC API and its JSON gateway read and write the same store."""

import base64

import grpc
import httpx
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as services

pytestmark = pytest.mark.suite(quick=True)


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def post(address, method, **fields):
    body = {name: encoded(text) for name, text in fields.items()}
    return httpx.post(f"http://{address}/v3/kv/{method}", json=body, trust_env=False, timeout=60).raise_for_status().json()


def write_through_each_api(cluster):
    cluster.cli("set", "native", "by-native")
    post(cluster.endpoints[1], "put", key="json", value="by-json")
    with grpc.insecure_channel(cluster.endpoints[2]) as channel:
        services.KVStub(channel).Put(rpc.PutRequest(key=b"grpc", value=b"by-grpc"), timeout=60)


def read_through_each_api(cluster):
    revisions = []
    with grpc.insecure_channel(cluster.endpoints[1]) as channel:
        for key in ("native", "json", "grpc"):
            [by_grpc] = services.KVStub(channel).Range(rpc.RangeRequest(key=key.encode()), timeout=60).kvs
            [by_json] = post(cluster.endpoints[2], "range", key=key)["kvs"]
            assert f"by-{key}" in cluster.cli("get", key)
            assert by_grpc.value.decode() == f"by-{key}"
            assert (by_json["value"], int(by_json["mod_revision"])) == (encoded(f"by-{key}"), by_grpc.mod_revision)
            revisions.append(by_grpc.mod_revision)
    return revisions


def test_all_apis_share_one_sequence_of_revisions(cluster):
    write_through_each_api(cluster)
    first, *others = read_through_each_api(cluster)
    assert others == [first + 1, first + 2]


def test_acknowledged_writes_survive_killing_every_member(cluster):
    write_through_each_api(cluster)
    cluster.kill()
    cluster.start()
    read_through_each_api(cluster)
