"""Calls of etcd's API that need several members, or Swiftwater's own programs."""

import os

import grpc
import pytest
from etcd import lock_pb2
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from etcd_services import SECONDS, Store, Watches, fails
from etcd_stores import ETCDCTL, PATIENT
from expect import equal, eventually

pytestmark = pytest.mark.suite(io_threads=2)


@pytest.fixture
def stores(shared):
    return [Store(endpoint) for endpoint in shared.endpoints]


def freeze(member):
    member.pause()
    os.waitid(os.P_PID, member.pid, os.WSTOPPED)


def test_the_store_has_the_same_hash_everywhere(stores):
    revision = stores[0].put(b"a")
    equal(len({store.maintenance.HashKV(rpc.HashKVRequest(revision=revision), timeout=SECONDS).hash for store in stores}), 1)


# etcd 3.4 knows neither call.
def test_nothing_is_downgraded_and_there_are_no_users(stores):
    downgrade = stores[0].maintenance.Downgrade
    fails("INVALID_ARGUMENT", "etcdserver: wrong downgrade target version format", downgrade, rpc.DowngradeRequest(version="x"))
    fails("INVALID_ARGUMENT", "etcdserver: invalid downgrade target version", downgrade, rpc.DowngradeRequest(version="3.1"))
    fails("FAILED_PRECONDITION", "etcdserver: no inflight downgrade job", downgrade, rpc.DowngradeRequest(action=2))
    auth = stubs.AuthStub(stores[0].channel).AuthStatus(rpc.AuthStatusRequest(), timeout=SECONDS)
    equal((auth.enabled, auth.authRevision), (False, 1))


@pytest.mark.main_path
def test_etcdctl_saves_a_snapshot_that_we_restore(shared, stores):
    stores[0].put(b"kept", b"value")
    file, directory = shared.directory / "saved.db", shared.directory / "restored"
    shared.run(ETCDCTL, "--endpoints", shared.endpoints[1], *PATIENT, "snapshot", "save", file, status=0)
    shared.swiftwater("restore", file, "--data-dir", directory, status=0)
    saved = file.read_bytes()
    file.write_bytes(saved[:-1] + bytes([saved[-1] ^ 1]))
    shared.swiftwater("restore", file, "--data-dir", f"{directory}2", status=65)


@pytest.mark.main_path
def test_leadership_moves(stores):
    leader = stores[0].maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).leader
    ids = [store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).header.member_id for store in stores]
    other = next(number for number in ids if number != leader)
    fails("FAILED_PRECONDITION", "etcdserver: not leader", stores[ids.index(other)].maintenance.MoveLeader,
          rpc.MoveLeaderRequest(targetID=other))
    old = stores[ids.index(leader)]
    fails("FAILED_PRECONDITION", "etcdserver: bad leader transferee", old.maintenance.MoveLeader, rpc.MoveLeaderRequest(targetID=5))
    old.maintenance.MoveLeader(rpc.MoveLeaderRequest(targetID=other), timeout=SECONDS)
    equal(stores[ids.index(other)].maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).leader, other)


# etcd does so since 3.4.25.
def test_progress_never_overtakes_what_a_new_watch_has_to_tell(stores):
    store = stores[1]
    first = store.put(b"0", b"x" * 20_000)
    for number in range(1, 100):
        store.put(b"%d" % number, b"x" * 20_000)
    for _ in range(20):
        with Watches(store).create(key=b"another") as watches:
            watches.next()
            for _ in range(3):
                watches.progress()
            watches.create(**store.all(), start_revision=first)
            progress, count, is_created = 0, 0, False
            while count < 100:
                answer = watches.next()
                is_created = is_created or answer.created
                # What was told before does not speak for the new watch.
                if is_created and answer.watch_id == -1:
                    progress = answer.header.revision
                for event in answer.events:
                    equal(event.kv.mod_revision > progress, True)
                count += len(answer.events)


def test_a_call_that_ends_late_takes_no_lock_from_its_repeat(shared):
    follower = shared.followers()[0]
    store, slow = Store(shared.leader().endpoint), Store(follower.endpoint)
    name = store.prefix + b"late"
    holder = store.locks.Lock(lock_pb2.LockRequest(name=name), timeout=SECONDS)
    request = lock_pb2.LockRequest(name=name, lease=store.grant().ID)
    first = slow.locks.Lock.future(request)
    eventually(lambda: len(store.keys(b"late/")) == 2, "the first call waits")
    freeze(follower)
    try:
        first.cancel()
        store.locks.Unlock(lock_pb2.UnlockRequest(key=holder.key), timeout=SECONDS)
        held = store.locks.Lock(request, timeout=SECONDS)
    finally:
        follower.resume()
    # The member that wakes up gives the first call up before it takes this one.
    equal(slow.locks.Lock.future(lock_pb2.LockRequest(name=name), timeout=2).code(), grpc.StatusCode.DEADLINE_EXCEEDED)
    equal(held.key in store.keys(b"late/"), True)


@pytest.mark.cluster(failover=True)
def test_a_waiter_that_gives_up_while_the_leader_fails_leaves_the_queue(cluster):
    leader = cluster.leader()
    store = Store(next(member for member in cluster.members if member is not leader).endpoint)
    name = store.prefix + b"ghost"
    holder = store.locks.Lock(lock_pb2.LockRequest(name=name, lease=store.grant().ID), timeout=SECONDS)
    waiter = store.locks.Lock.future(lock_pb2.LockRequest(name=name, lease=store.grant(600).ID))
    eventually(lambda: len(store.keys(b"ghost/")) == 2, "the second call waits")
    freeze(leader)
    waiter.cancel()
    # It leaves by way of the frozen leader, until there is another.
    cluster.leader(among=[member for member in cluster.members if member is not leader])
    leader.kill()
    cluster.start()
    eventually(lambda: store.keys(b"ghost/") == [holder.key], "only the holder's key is left")
