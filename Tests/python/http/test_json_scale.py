"""Many JSON watchers from one host, and JSON responses that are too large to buffer.

JSON_WATCHERS and JSON_LIST_MB raise the sizes."""

import base64
import contextlib
import http.client
import json
import os
import resource
from concurrent.futures import ThreadPoolExecutor

import pytest
from process_memory import memory_of

pytestmark = pytest.mark.suite(quick=True, io_threads=2)
WATCHERS = int(os.environ.get("JSON_WATCHERS", "1500"))
LIST_MB = int(os.environ.get("JSON_LIST_MB", "60"))


def encoded(text):
    return base64.b64encode(text.encode()).decode()


PREFIX = {"key": encoded("k/"), "range_end": encoded("k0")}


def ask(cluster, path, body=None):
    connection = http.client.HTTPConnection(cluster.http[0], timeout=60)
    connection.request("GET" if body is None else "POST", path, body and json.dumps(body), {"Connection": "close"})
    response = connection.getresponse()
    assert response.status == 200, response.read()
    return response


def put(cluster, key, value):
    return json.load(ask(cluster, "/v3/kv/put", {"key": encoded(key), "value": encoded(value)}))


def fill(cluster, count, value):
    keys = [encoded(f"k/{number:07}") for number in range(count)]
    for first in range(0, count, 100):
        puts = [{"request_put": {"key": key, "value": value}} for key in keys[first:first + 100]]
        ask(cluster, "/v3/kv/txn", {"success": puts}).read()
    return keys


def watch(cluster, through_etcd):
    if through_etcd:
        return ask(cluster, "/v3/watch", {"create_request": {**PREFIX, "prev_kv": True}})
    return ask(cluster, "/v1/kv/watch?prefix=k/&previous=true")


def next_changes(watcher):
    message = json.loads(next(line for line in watcher if b'"key"' in line).removeprefix(b"data: "))
    return message.get("changes") or message["result"]["events"]


def resident_mb(cluster):
    return memory_of(cluster[0]) >> 20


@pytest.mark.cluster(members=1)
def test_all_watchers_of_one_host_hear_a_put_while_other_puts_succeed(cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    before = resident_mb(cluster)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(4) as writers:
        watchers = [stack.enter_context(watch(cluster, number % 4 > 0)) for number in range(WATCHERS)]
        others = [writers.submit(put, cluster, f"other/{number}", "x") for number in range(200)]
        put(cluster, "k/route", "new")
        assert [len(next_changes(watcher)) for watcher in watchers] == [1] * WATCHERS
        assert len({other.result()["header"]["revision"] for other in others}) == 200
        print(f"{WATCHERS} watchers took {resident_mb(cluster) - before} MiB")


@pytest.mark.cluster(members=1, flags=["--memory", "256MiB"])
def test_a_large_value_reaches_more_watchers_than_its_copies_have_room_for(cluster):
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(120) as readers:
        watchers = [stack.enter_context(watch(cluster, number % 2)) for number in range(120)]
        heard = readers.map(lambda watcher: len(next_changes(watcher)), watchers)
        put(cluster, "k/large", "x" * 1_000_000)
        assert list(heard) == [1] * 120


@pytest.mark.cluster(members=1, flags=["--memory", "2GiB"])
def test_a_long_list_is_streamed_from_one_revision(cluster):
    value = encoded("v" * 10_000)
    keys = fill(cluster, LIST_MB * 100, value)
    before = peak = resident_mb(cluster)
    with ask(cluster, "/v3/kv/range", PREFIX), ask(cluster, "/v3/kv/range", PREFIX) as response:
        put(cluster, f"k/{len(keys) - 1:07}", "changed during the listing")
        body = bytearray()
        while piece := response.read(1 << 20):
            body += piece
            peak = max(peak, resident_mb(cluster))
    listed = json.loads(body)
    assert ([kv["key"] for kv in listed["kvs"]], listed["count"]) == (keys, str(len(keys)))
    assert {kv["value"] for kv in listed["kvs"]} == {value}
    print(f"{len(body) // 10**6} MB of JSON raised resident memory from {before} to {peak} MiB")
    assert peak - before < 40


@pytest.mark.cluster(members=1)
def test_a_large_transaction_and_a_large_revision_arrive_whole(cluster):
    keys = fill(cluster, 20_000, encoded("v" * 1_000))
    read = json.load(ask(cluster, "/v3/kv/txn", {"success": [{"request_range": PREFIX}]}))
    assert [[kv["key"] for kv in part["response_range"]["kvs"]] for part in read["responses"]] == [keys]
    with watch(cluster, True) as etcd, watch(cluster, False) as native:
        deleted = json.load(ask(cluster, "/v3/kv/deleterange", {**PREFIX, "prev_kv": True}))
        assert [kv["key"] for kv in deleted["prev_kvs"]] == keys
        assert [event["prev_kv"]["key"] for event in next_changes(etcd)] == keys
        # The native API sends a large revision in several events.
        changes = []
        while len(changes) < len(keys):
            changes += next_changes(native)
        assert [encoded(change["key"]) for change in changes] == keys
