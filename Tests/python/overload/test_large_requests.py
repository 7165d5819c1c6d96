"""Large requests that etcd serves: deletions, revokes, transactions, and raised limits."""

import concurrent.futures
import os
import threading
import time

import httpx
import pytest
from etcd import rpc_pb2 as rpc
from etcd_services import Watches, fails
from expect import equal, eventually, true
from sized import Sized, count, fill, puts

pytestmark = pytest.mark.suite(seconds=30, heavy=True, io_threads=2)

# In each deletion.
KEYS = int(os.environ.get("SWIFTWATER_TEST_KEYS", 120_000))


def expect_one_revision(cluster, before, delete):
    store, term = cluster.store(cluster.followers()[0]), cluster[0].status().term
    with Watches(store).create(**store.all(b"a/")) as watch:
        watch.next()
        began = time.monotonic()
        equal(delete(store).header.revision, before + 1)
        print(f"      {KEYS} keys deleted in {time.monotonic() - began:.1f} s")
        events = watch.events(KEYS)
    equal((len(events), {(event.type, event.kv.mod_revision) for event in events}), (KEYS, {(1, before + 1)}))
    equal([(count(each, b"a/"), count(each, b"a/", revision=before)) for each in cluster.stores], [(0, KEYS)] * 3)
    equal(cluster[0].status().term, term)


@pytest.mark.latency
def test_a_large_prefix_is_deleted_in_one_revision():
    with Sized() as cluster:
        before = fill(cluster.stores[0], b"a/", KEYS)
        expect_one_revision(cluster, before, lambda store: store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all(b"a/")), timeout=60))


@pytest.mark.latency
def test_a_large_lease_is_revoked_in_one_revision():
    with Sized() as cluster:
        lease = cluster.stores[0].grant(600).ID
        before = fill(cluster.stores[0], b"a/", KEYS, lease=lease)
        expect_one_revision(cluster, before, lambda store: store.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease), timeout=60))


def test_transactions_compare_read_and_delete_large_ranges():
    with Sized() as cluster:
        store = cluster.store(cluster.followers()[0])
        fill(store, b"a/", 110_000, size=300)
        exist = [rpc.Compare(**store.all(b"a/"), target=rpc.Compare.VERSION, result=rpc.Compare.GREATER, version=0)]
        read = store.kv.Txn(rpc.TxnRequest(compare=exist, success=[{"request_range": store.all(b"a/")}]), timeout=60)
        equal(len(read.responses[0].response_range.kvs), 110_000)
        true(store.kv.Txn(rpc.TxnRequest(compare=exist, success=puts(b"b/", [0]).success), timeout=60).succeeded, "all keys exist")
        steps = [{"request_delete_range": {**store.all(b"a/"), "prev_kv": True}}, {"request_range": store.all()}]
        deleted, left = store.kv.Txn(rpc.TxnRequest(success=steps), timeout=60).responses
        equal(deleted.response_delete_range.prev_kvs, read.responses[0].response_range.kvs)
        equal(left.response_range.count, 1)


def test_a_revoke_answers_with_the_revision_of_its_deletion():
    with Sized() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        store, done = cluster.store(cluster.followers()[0]), threading.Event()

        def write():
            while not done.is_set():
                store.put(b"other")
        writers = [pool.submit(write) for _ in range(4)]
        try:
            for _ in range(30):
                lease = store.grant().ID
                store.put(b"a/", lease=lease)
                revision = store.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease)).header.revision
                equal([count(store, b"a/", revision=at) for at in (revision - 1, revision)], [1, 0])
        finally:
            done.set()
        for writer in writers:
            writer.result()


def test_lease_ids_differ_between_clusters_and_ttls_have_etcds_range():
    ids = set()
    for _ in range(2):
        with Sized(1) as cluster:
            store = cluster.stores[0]
            leases = [store.grant(ttl) for ttl in (0, 1, 9_000_000_000)]
            ids |= {lease.ID for lease in leases}
            equal([lease.TTL for lease in leases], [2, 2, 9_000_000_000])
            true(store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=leases[2].ID)).TTL > 8_999_999_000, "it has not expired")
            fails("OUT_OF_RANGE", "etcdserver: too large lease TTL", store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=9_000_000_001))
    equal(len(ids), 6)


def test_raised_limits_hold_on_every_api():
    with Sized(3, ["--max-request-size", "10MiB", "--max-txn-ops", "2000"]) as cluster:
        store, most = cluster.store(cluster.followers()[0]), 10 << 20

        def native(route, body):
            return httpx.post(f"http://{cluster.endpoints[0]}/v1/kv/{route}", json=body, timeout=60, trust_env=False)
        store.put(b"big", bytes(most - 100))
        fails("INVALID_ARGUMENT", "etcdserver: request is too large", store.kv.Put, rpc.PutRequest(key=b"k", value=bytes(most)))
        equal(native("set", {"key": "k", "value": {"data": "x" * (most - 100)}}).status_code, 200)
        equal(native("append", {"key": "k", "suffix": "x"}).status_code, 200)
        true("--max-request-size" in native("set", {"key": "k", "value": {"data": "x" * (most + 100)}}).text, "the limit is named")
        mixed = puts(b"a/", range(1000))
        mixed.success.extend(rpc.RequestOp(request_delete_range={"key": b"d%d" % number}) for number in range(1000))
        equal(len(store.kv.Txn(mixed).responses), 2000)
        fails("INVALID_ARGUMENT", "etcdserver: too many operations in txn request", store.kv.Txn, puts(b"a/", range(2001)))
        step = {"set": {"key": "n", "value": {"data": "v"}}}
        equal(native("transact", {"operations": [step] * 2000}).status_code, 200)
        true("--max-txn-ops" in native("transact", {"operations": [step] * 2001}).text, "the limit is named")
        cluster[0].kill()
        cluster.start()
        equal(len(eventually(lambda: cluster.stores[0].kv.Range(rpc.RangeRequest(key=b"/big")).kvs, "the key")[0].value), most - 100)


def test_a_raised_value_limit_holds_for_etcds_clients():
    with Sized(1, ["--max-value-size", "4MiB"]) as cluster:
        equal(cluster.stores[0].put(b"k", bytes(4 << 20)), 2)
