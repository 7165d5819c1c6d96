"""etcd's JSON gateway: the same requests to real etcd and to Swiftwater, and each answer must be the same.

    etcd_json.py BINARIES

`etcd` instead of BINARIES compares etcd with itself: that tests this test.
"""

import base64
import json
import os
import sys

import httpx

from cluster import ROOT, Cluster
from etcd_stores import Etcd, is_before_3_6, wait_until_ready
from expect import equal, eventually, true
from runner import Runner

ETCD = os.environ.get("ETCD") or str(ROOT / ".venv/bin/etcd")
IS_OLD = is_before_3_6(ETCD)
# Swiftwater has the fields of both versions.
NOT_IN_ETCD = {"storage", "storageVersion", "dbSizeQuota", "downgradeInfo"} if IS_OLD else {"error"}

# Each store has its own. A `key` is one of a lock or an election, whose name ends in a lease's id.
OWN = {"cluster_id", "member_id", "raft_term", "hash", "version", "dbSize", "dbSizeInUse", "leader", "raftIndex", "raftTerm", "raftAppliedIndex",
       "ID", "name", "peerURLs", "clientURLs", "storageVersion", "dbSizeQuota", "downgradeInfo"}


def b(text):
    return base64.b64encode(text.encode()).decode()


A, B, C = b("a"), b("b"), b("c")
PUT, RANGE, TXN = "kv/put", "kv/range", "kv/txn"
ABSENT = {"key": A, "target": "CREATE", "result": "EQUAL", "create_revision": "0"}
# Path and body, one after the other on the same store.
REQUESTS = [
    (RANGE, {"key": A}),
    (PUT, {"key": A, "value": b("1")}),
    (PUT, {"key": A, "value": b("<&>\u00e9"), "prev_kv": True}),
    (PUT, {"key": A, "value": b("3"), "prevKv": True, "unheard": {"of": [1, None, "x"]}}),
    (PUT, {"key": B, "value": ""}),
    (PUT, {"key": B, "ignore_value": True, "lease": None}),
    (RANGE, {"key": A}),
    (RANGE, {"key": A, "revision": "2"}),
    (RANGE, {"key": A, "revision": 2, "serializable": True}),
    (RANGE, {"key": A, "range_end": "AA=="}),
    (RANGE, {"key": A, "rangeEnd": "AA==", "sort_order": "DESCEND", "sortTarget": 3, "limit": 1}),
    (RANGE, {"key": A, "range_end": C, "count_only": True}),
    (RANGE, {"key": A, "range_end": C, "keys_only": True, "limit": "1"}),
    (RANGE, {"key": A, "revision": "1000"}),
    (RANGE, {}),
    (RANGE, None),
    (RANGE, {"key": 1}),
    (RANGE, {"key": "not base 64"}),
    (RANGE, {"key": A, "limit": "many"}),
    (RANGE, {"key": A, "limit": 1.5}),
    (RANGE, {"key": "Y"}),
    (RANGE, {"key": A, "serializable": "yes"}),
    (RANGE, []),
    (TXN, {"compare": [ABSENT], "success": [{"request_put": {"key": A, "value": B}}], "failure": [{"request_range": {"key": A}}]}),
    (TXN, {"compare": [{"key": A, "target": "VALUE", "value": b("3")}],
           "success": [{"requestPut": {"key": C, "value": C}}, {"request_delete_range": {"key": B, "prev_kv": True}},
                       {"request_txn": {"compare": [ABSENT], "failure": [{"request_range": {"key": C}}]}}]}),
    (TXN, {"compare": [{"key": A, "target": "VERSION", "result": "GREATER", "version": 2}, {"key": A, "target": 2, "result": 3, "mod_revision": 1}]}),
    (TXN, {"success": [{"request_put": {"key": A, "value": B}}, {"request_put": {"key": A, "value": C}}]}),
    (TXN, {}),
    ("kv/deleterange", {"key": A, "range_end": C, "prev_kv": True}),
    ("kv/deleterange", {"key": A}),
    ("kv/compaction", {"revision": "3"}),
    ("kv/compaction", {"revision": "3"}),
    (RANGE, {"key": A, "revision": 2}),
    ("lease/grant", {"TTL": "100", "ID": "7"}),
    ("lease/grant", {"TTL": 100, "ID": 7}),
    (PUT, {"key": A, "value": B, "lease": "7"}),
    (PUT, {"key": A, "value": B, "lease": 8}),
    ("lease/keepalive", {"ID": 7}),
    ("lease/keepalive", {"ID": 8}),
    ("lease/leases", {}),
    ("kv/lease/leases", {}),
    ("lease/timetolive", {"ID": 8}),
    ("lease/revoke", {"ID": 8}),
    ("kv/lease/revoke", {"ID": 7}),
    ("cluster/member/list", {}),
    ("cluster/member/remove", {"ID": 5}),
    ("cluster/member/promote", {"ID": "5"}),
    ("maintenance/alarm", {"action": "GET"}),
    ("maintenance/status", {}),
    ("maintenance/hash", {}),
    ("maintenance/defragment", {}),
    ("maintenance/transfer-leadership", {"targetID": 5}),
    ("maintenance/downgrade", {"action": "ENABLE", "version": "x"}),
    ("auth/status", {}),
    ("election/leader", {"name": b("z")}),
    ("election/campaign", {"name": b("z"), "value": B}),
    ("lock/unlock", {"key": A}),
    (PUT, {"key": "+/8=", "value": B}),
    *([] if IS_OLD else [("nothing", {}), ("maintenance/hashkv", {}), ("maintenance/alarm", {"action": "ACTIVATE"})]),
]
# What etcd accepts since 3.6, and the same as older versions need it.
SPELLINGS = [
    (RANGE, {"key": "-_8"}, {"key": "+/8="}),
    (RANGE, {"key": C, "revision": 3.0}, {"key": C, "revision": 3}),
    (RANGE, {"key": C, "revision": "1e3"}, {"key": C, "revision": 1000}),
    (RANGE, {"key": C, "sort_order": "SIDEWAYS"}, {"key": C}),
    ("maintenance/alarm", {"action": "SHOUT"}, {}),
]
WATCHES = [
    (2, {"create_request": {"key": A, "range_end": C, "start_revision": "4", "prev_kv": True}}),
    (1, {"createRequest": {"key": A, "watch_id": "5", "filters": ["NOPUT", 1]}}),
    (2, {"create_request": {"key": A, "start_revision": 1}}),
]


def scrubbed(value):
    """An answer without what is each store's own."""
    if isinstance(value, dict):
        return {name: "?" if name in OWN else scrubbed(part) for name, part in value.items()}
    return [scrubbed(part) for part in value] if isinstance(value, list) else value


def told(answer):
    """Status and content. The words about a body that cannot be read are each program's own."""
    try:
        content = scrubbed(json.loads(answer.text))
    except ValueError:
        return answer.status_code, None
    if answer.status_code == 400 and not content.get("message", "").startswith("etcdserver"):
        content["message"] = content["error"] = "?"
    content = {name: part for name, part in content.items() if name not in NOT_IN_ETCD}
    return answer.status_code, list(content), content


def check_call(stores, path, body, prefix="v3"):
    content = b"" if body is None else json.dumps(body).encode()
    theirs, ours = [told(store.post(f"/{prefix}/{path}", content=content)) for store in stores]
    equal(ours, theirs)


def check_spelling(stores, path, body, plain):
    equal(told(stores[1].post(f"/v3/{path}", json=body)), told(stores[0].post(f"/v3/{path}", json=plain if IS_OLD else body)))


def check_refusals(stores):
    for path, body, status in [("nothing", {}, 404), (PUT, {"key": A, "value": "A" * (12 << 20)}, 429)]:
        equal([store.post(f"/v3/{path}", json=body).status_code for store in stores], [status] * 2)


def check_watch(stores, count, request):
    answers = []
    for store in stores:
        with store.stream("POST", "/v3/watch", json=request) as answer:
            lines = answer.iter_lines()
            answers.append([scrubbed(json.loads(next(lines))) for _ in range(count)])
    for answer in answers:
        # Of a watch that ends because its revision is compacted, etcd does not tell the store's.
        if "canceled" in answer[-1]["result"]:
            answer[-1]["result"]["header"].pop("revision", None)
    equal(answers[1], answers[0])


def check_lock(stores):
    """The second one waits until the first one's is released."""
    for store in stores:
        name = b("lock")
        key = store.post("/v3/lock/lock", json={"name": name}).json()["key"]
        true(base64.b64decode(key).startswith(b"lock/"), "the key is named for the lock")
        try:
            store.post("/v3/lock/lock", json={"name": name}, timeout=0.5)
            raise AssertionError("two hold the lock")
        except httpx.ReadTimeout:
            pass
        queue = {"key": b("lock/"), "range_end": b("lock0")}
        eventually(lambda: store.post("/v3/kv/range", json=queue).json()["count"] == "1", "the waiter has left the queue")
        equal(store.post("/v3/lock/unlock", json={"key": key}).status_code, 200)
        # Who has gone away does not get it.
        key = store.post("/v3/lock/lock", json={"name": name}).json()["key"]
        store.post("/v3/lock/unlock", json={"key": key})


def check_about(stores):
    for path, names in [("/version", {"etcdserver", "etcdcluster", "storage"}), ("/health", {"health", "reason"})]:
        answers = [store.get(path) for store in stores]
        equal([answer.status_code for answer in answers], [200, 200])
        equal([set(answer.json()) for answer in answers], [names - NOT_IN_ETCD, names])


def main():
    runner = Runner()
    arguments = {"arguments": ["--unsafe-no-fsync"], "program": ETCD}
    with Etcd(1, **arguments) as etcd, (Etcd(1, **arguments) if sys.argv[1] == "etcd" else Cluster(sys.argv[1], members=1)) as cluster:
        endpoints = [etcd.endpoints[0], cluster.endpoints[0]]
        for endpoint in endpoints:
            wait_until_ready(endpoint)
        stores = [httpx.Client(base_url=f"http://{endpoint}", timeout=10) for endpoint in endpoints]
        for number, (path, body) in enumerate(REQUESTS):
            runner.check(f"{number}: {path} {json.dumps(body)[:100]}", check_call, stores, path, body)
        for path, body, plain in SPELLINGS:
            runner.check(f"{path} {json.dumps(body)}", check_spelling, stores, path, body, plain)
        runner.check("an unknown path, and a huge body", check_refusals, stores)
        runner.check("where older versions had it", check_call, stores, RANGE, {"key": A}, "v3beta")
        for count, request in WATCHES:
            runner.check(f"watch {json.dumps(request)[:100]}", check_watch, stores, count, request)
        runner.check("a lock that somebody holds", check_lock, stores)
        runner.check("version and health", check_about, stores)
        if runner.failures:
            print(cluster.logs())
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
