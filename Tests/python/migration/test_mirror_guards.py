"""The mirror stops before it loses or leaks data, asks nothing in ordinary use, and a closed store serves no stale data."""

import os
import pty
from concurrent import futures

import grpc
import httpx
import pytest
from etcd import rpc_pb2 as rpc
from expect import equal, eventually, true
from migration_rig import Etcd, Server, adopt, prefix, put, refusal
from rig import PATIENCE
from swiftwater.v1 import kv_pb2, kv_pb2_grpc, mirror_pb2, mirror_pb2_grpc

pytestmark = pytest.mark.suite(seconds=40)
STALE = "serves no linearizable reads"


@pytest.fixture
def old(rig):
    etcd = Etcd(rig).start()
    for number in range(12):
        etcd.ask("Put", key=b"orders/%02d" % number, value=b"paid")
    return etcd


def back(store, etcd, *options, status=0):
    return store.tool("mirror", "--to-etcd", etcd.endpoint, *options, status=status)


def switched_over(etcd):
    store = etcd.follower()
    done = store.tool("mirror", "--from-etcd", etcd.endpoint, "--switch-over")
    if done["release_process"]:
        adopt(etcd.rig, done["release_process"])
    return store


def disarm(etcd):
    for alarm in etcd.ask("Alarm").alarms:
        etcd.ask("Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)


def contend(server, name):
    lease = server.ask("LeaseGrant", TTL=600).ID
    server.ask("Put", key=b"%s/%x" % (name, lease), lease=lease)
    return lease


@pytest.mark.main_path
def test_a_wrong_store_changes_nothing_in_etcd_unless_the_loss_is_accepted(rig, old):
    store, before = Server(rig).start(), old.revision()
    store.ask("Put", key=b"orders/00", value=b"test")
    for goal in (), ("--until-caught-up",), ("--switch-over",):
        said = back(store, old, *goal, status=2)
        true(all(part in said for part in ("delete 11 keys and overwrite 1 key", "orders/01", "--accept-loss")), said)
    equal(old.revision(), before)
    back(store, old, "--until-caught-up", "--accept-loss")
    equal((old.count(b"orders/"), old.get(b"orders/00")), (1, b"test"))


def test_a_terminal_is_asked(rig, old):
    store = Server(rig).start()
    screen, terminal = pty.openpty()
    rig.callback(os.close, screen)
    rig.callback(os.close, terminal)
    for answer, status, left in (b"\n", 2, 12), (b"y\n", 0, 0):
        os.write(screen, answer)
        done = rig.swiftwater("--endpoints", store.endpoint, "mirror", "--to-etcd", old.endpoint, "--until-caught-up", stdin=terminal)
        true("delete 12 keys" in done.stderr and "[y/N]" in done.stderr, done.stderr)
        equal((done.returncode, old.count(b"orders/")), (status, left))


def test_a_restarted_mirror_asks_nothing_until_another_client_has_written_to_etcd(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    store.fill(put(b"k/%d" % number) for number in range(4))
    mirror = store.background("mirror", "--to-etcd", etcd.endpoint)
    eventually(lambda: etcd.count(b"k/") == 4, "etcd follows")
    mirror.kill()
    for left in 3, 2:
        store.ask("DeleteRange", key=b"k/%d" % left)
        back(store, etcd, "--until-caught-up")
        equal(etcd.count(b"k/"), left)
    etcd.ask("Put", key=b"k/new")
    true("k/new" in back(store, etcd, "--until-caught-up", status=2), "the new key is named")


@pytest.mark.parametrize("is_compacted", [False, True])
@pytest.mark.parametrize("has_diverged", [False, True])
def test_a_store_returns_to_its_own_etcd_unless_that_has_taken_writes(old, is_compacted, has_diverged):
    store = switched_over(old)
    disarm(old)
    store.ask("Put", key=b"orders/03", value=b"refunded")
    last = store.change("DeleteRange", **prefix(b"orders/1"))
    if is_compacted:
        store.call("Compact", rpc.CompactionRequest(revision=last))
    if has_diverged:
        old.ask("Put", key=b"orders/new")
    back(store, old, "--switch-over", status=2 if has_diverged else 0)
    equal((old.count(b"orders/"), old.get(b"orders/03")), (13, b"paid") if has_diverged else (10, b"refunded"))


def test_protected_keys_go_only_to_an_etcd_that_requires_a_user(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    store.ask("Put", key=b"secret", value=b"1")
    store.enable_auth("pw")
    for options in ("--until-caught-up",), ("--switch-over", "--accept-loss"):
        true("auth enable" in back(store, etcd, "--user", "root:pw", *options, status=2), "the remedy is named")
    equal(etcd.revision(), 1)
    etcd.enable_auth("other")
    back(store, etcd, "--user", "root:pw", "--etcd-user", "root:other", "--switch-over")
    equal(etcd.get(b"secret"), b"1")


def test_a_lock_with_waiters_stops_the_switch_over_to_etcd(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    contend(store, b"job")
    contend(store, b"other")
    waiter = contend(store, b"job")
    true("has waiters" in back(store, etcd, "--switch-over", status=2), "it is refused")
    equal(etcd.revision(), 1)
    store.ask("LeaseRevoke", ID=waiter)
    back(store, etcd, "--switch-over")
    equal((etcd.count(b"job/"), etcd.count(b"other/")), (1, 1))
    true(STALE in refusal(store.get, b"job"), "the store serves old data")
    true("still running" in store.tool("mirror", "--from-etcd", etcd.endpoint, "--without-etcd", status=2), "the store opens again")


def test_an_unfinished_switch_over_to_etcd_is_undone_or_finished(rig):
    etcd, store = Etcd(rig).start(), Server(rig).start()
    contend(store, b"job")
    mirror = store.background("mirror", "--to-etcd", etcd.endpoint)
    eventually(lambda: etcd.count(b"job/"), "etcd follows")
    mirror.kill()

    def close():
        with store.channel() as channel:
            mirror_pb2_grpc.MirrorStub(channel).Follow(mirror_pb2.FollowRequest(begin=True), timeout=PATIENCE)
    waiter = contend(store, b"job")
    close()
    true("has waiters" in back(store, etcd, "--switch-over", status=2), "a waiter that came late is found")
    store.ask("LeaseRevoke", ID=waiter)
    close()
    store.tool("mirror", "--from-etcd", etcd.endpoint, "--without-etcd")
    store.ask("Put", key=b"late", value=b"1")
    close()
    back(store, etcd, "--switch-over")
    equal((etcd.get(b"late"), etcd.count(b"job/")), (b"1", 1))


def test_a_store_opens_without_etcd_and_releases_leases_only_when_etcd_takes_no_writes(old):
    contend(old, b"job")
    store, before = old.follower(), old.revision()
    for action in "--without-etcd", "--release-leases":
        true("--from-etcd" in store.tool("mirror", action, status=2), "it asks where etcd is")
        true("--switch-over" in store.tool("mirror", action, "--from-etcd", old.endpoint, status=2), "it names the remedy")
    equal(old.revision(), before)
    old.enable_auth("pw")
    said = store.tool("mirror", "--without-etcd", "--from-etcd", old.endpoint, status=2)
    true("may still take writes" in said, said)
    true("takes no writes" in refusal(store.ask, "Put", key=b"k"), "the store is open")
    old.kill()
    store.tool("mirror", "--without-etcd", "--from-etcd", old.endpoint)
    equal(store.get(b"orders/00"), b"paid")


def test_an_advertised_address_gets_no_credential_and_no_question_about_leases(rig):
    seen, stranger = [], grpc.server(futures.ThreadPoolExecutor(2))

    class Recorder(grpc.GenericRpcHandler):
        def service(self, details):
            seen.append((details.method, {name for name, _ in details.invocation_metadata} & {"token", "authorization"}))
    stranger.add_generic_rpc_handlers([Recorder()])
    etcd = Etcd(rig)
    etcd.flags["advertise-client-urls"] = f"http://127.0.0.1:{stranger.add_insecure_port('127.0.0.1:0')}"
    stranger.start()
    rig.callback(stranger.stop, 0)
    etcd.start().enable_auth("pw")
    contend(etcd, b"job")
    store = etcd.follower("--etcd-user", "root:pw")
    adopt(rig, store.tool("mirror", "--from-etcd", etcd.endpoint, "--etcd-user", "root:pw", "--switch-over")["release_process"])
    etcd.kill()
    eventually(lambda: len(seen) >= 2, "the address is checked")
    equal([call for call in seen if call != ("/swiftwater.v1.KV/Ping", set())], [])


def test_a_following_store_refuses_linearizable_reads_in_every_api(rig, old):
    store, key, revision = old.follower(), b"orders/00", old.revision()
    native = kv_pb2_grpc.KVStub(rig.enter_context(store.channel()))
    listing = rpc.RangeRequest(**prefix(b"orders/"))
    calls = [
        lambda: store.get(key), lambda: store.count(b"orders/"), lambda: store.call("Range", listing),
        lambda: list(store.call("RangeStream", listing)), lambda: store.ask("Txn", success=[{"request_range": listing}]),
        lambda: store.ask("Txn", compare=[{"key": key, "target": "VERSION", "version": 1}]),
        lambda: native.Get(kv_pb2.GetRequest(key=key), timeout=PATIENCE),
        lambda: native.Get(kv_pb2.GetRequest(key=key, consistency="LEASE"), timeout=PATIENCE),
        lambda: list(native.Keys(kv_pb2.KeysRequest(), timeout=PATIENCE)),
        lambda: list(native.Range(kv_pb2.RangeRequest(prefix=b"o"), timeout=PATIENCE)),
    ]
    equal([number for number, call in enumerate(calls) if STALE not in refusal(call)], [])
    routes = {"v1/kv/get": {"key": "k"}, "v1/kv/strlen": {"key": "k"}, "v1/kv/keys": {}, "v1/kv/range": {"prefix": "o"}, "v1/kv/usage": {},
              "v1/kv/search": {"contains": "o"}, "v3/kv/range": {"key": "aw=="},
              "v3/kv/txn": {"success": [{"request_range": {"key": "aw=="}}]}}
    for route, body in routes.items():
        answer = httpx.post(f"http://{store.endpoint}/{route}", json=body, timeout=PATIENCE)
        true(answer.status_code == 503 and STALE in answer.text, f"{route}: {answer.text}")
    equal((store.get(key, serializable=True), store.get(key, revision=revision)), (b"paid", b"paid"))
    for probe in "readyz", "livez", "health":
        equal(httpx.get(f"http://{store.endpoint}/{probe}", timeout=PATIENCE).status_code, 200)
    store.tool("backup", rig.directory / "backup")


def test_health_is_degraded_while_no_mirror_runs(rig, old):
    store = old.follower()

    def health():
        return rig.swiftwater("--endpoints", store.endpoint, "health").stdout
    eventually(lambda: health().startswith("degraded") and "no mirror" in health(), "the missing mirror is reported", pause=1)
    store.background("mirror", "--from-etcd", old.endpoint)
    eventually(lambda: health().startswith("healthy"), "a mirror of an idle etcd counts")
