"""etcd's services beside KV, through the stubs of proto/etcd: each test passes with real etcd, and with every member of ours."""

import time

import grpc
import pytest
from etcd import election_pb2, lock_pb2
from etcd import rpc_pb2 as rpc
from etcd_services import SECONDS, Store, Watches, fails
from etcd_stores import Etcd
from expect import equal as expect
from expect import eventually

pytestmark = pytest.mark.suite(seconds=40)


@pytest.fixture(scope="module")
def real_etcd():
    with Etcd(1, ["--unsafe-no-fsync"]) as etcd:
        yield etcd


@pytest.fixture(params=["etcd", "n1", "n2", "n3"])
def store(request):
    is_etcd = request.param == "etcd"
    member = request.getfixturevalue("real_etcd")[0] if is_etcd else request.getfixturevalue("shared")[request.param]
    store = Store(member.endpoint, is_etcd)
    with store.channel:
        yield store


def shown(event):
    """type, key's last letter, value, created, modified, version; and the value before."""
    kv = event.kv
    return (event.type, kv.key[-1:], kv.value, kv.create_revision, kv.mod_revision, kv.version, event.prev_kv.value)


# KV


def test_a_member_knows_what_was_compacted_through_it(store):
    for _ in range(10):
        first, second = store.put(b"a"), store.put(b"a")
        store.kv.Compact(rpc.CompactionRequest(revision=second), timeout=SECONDS)
        fails("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted", store.kv.Range,
              rpc.RangeRequest(key=store.prefix + b"a", revision=first, serializable=True))


# Watch


def test_a_watch_tells_each_revision_whole_with_what_was_before(store):
    with Watches(store).create(**store.all(), prev_kv=True) as watches:
        created = watches.next()
        expect((created.created, created.canceled, created.watch_id, len(created.events)), (True, False, 0, 0))
        first = store.put(b"a", b"1")
        expect(created.header.revision, first - 1)
        second = store.put_all([b"a", b"b"], b"2")
        third = store.delete(b"a")
        expect([shown(event) for event in watches.events(4)], [
            (0, b"a", b"1", first, first, 1, b""), (0, b"a", b"2", first, second, 2, b"1"),
            (0, b"b", b"2", second, second, 1, b""), (1, b"a", b"", 0, third, 0, b"2")])


def test_a_stream_has_many_watches_with_ids_of_their_own(store):
    with Watches(store) as watches:
        for wanted, given in [(0, 0), (7, 7), (0, 1), (2, 2), (0, 3)]:
            expect(watches.create(key=store.prefix + b"a", watch_id=wanted).next().watch_id, given)
        refused = watches.create(key=b"a", watch_id=7).next()
        expect((refused.watch_id, refused.created, refused.canceled, refused.cancel_reason),
               (-1, True, True, "mvcc: duplicate watch ID provided on the WatchStream"))
        refused = watches.create(key=b"b", range_end=b"a").next()
        expect((refused.watch_id, refused.created, refused.canceled, refused.cancel_reason),
               (-1, True, True, "mvcc: watcher range is empty"))
        watches.cancel(99)
        watches.cancel(7)
        canceled = watches.next()
        expect((canceled.watch_id, canceled.created, canceled.canceled, canceled.cancel_reason), (7, False, True, ""))
        store.put(b"a")
        expect(sorted(watches.next().watch_id for _ in range(4)), [0, 1, 2, 3])


def test_filters_leave_out_puts_or_deletions(store):
    for filters, told in [([0], [1]), ([1], [0, 0]), ([], [0, 1, 0])]:
        with Watches(store).create(**store.all(), filters=filters) as watches:
            watches.next()
            store.put(b"a")
            store.delete(b"a")
            store.put(b"a")
            expect([event.type for event in watches.events(len(told))], told)


def test_a_watch_begins_in_the_past_or_in_the_future(store):
    first = store.put(b"a", b"1")
    store.put(b"a", b"2")
    with Watches(store).create(**store.all(), start_revision=first) as watches:
        watches.next()
        expect([event.kv.value for event in watches.events(2)], [b"1", b"2"])
    with Watches(store).create(**store.all(), start_revision=first + 4) as watches:
        watches.next()
        for value in (b"3", b"4", b"5"):
            store.put(b"a", value)
        expect([event.kv.value for event in watches.events(1)], [b"5"])


def test_a_watch_from_before_a_compaction_is_canceled_and_one_from_there_is_not(store):
    first = store.put(b"a", b"1")
    second = store.put(b"a", b"2")
    store.put(b"a", b"3")
    store.kv.Compact(rpc.CompactionRequest(revision=second, physical=True), timeout=SECONDS)
    with Watches(store).create(**store.all(), start_revision=first, watch_id=7) as watches:
        expect((watches.next().created, watches.stream.is_active()), (True, True))
        canceled = watches.next()
        expect((canceled.canceled, canceled.compact_revision, canceled.cancel_reason, canceled.watch_id), (True, second, "", 7))
        # What clients do then.
        watches.create(**store.all(), start_revision=canceled.compact_revision).next()
        expect([event.kv.value for event in watches.events(2)], [b"2", b"3"])
        # The id is free when the client has canceled the watch, too.
        expect(watches.create(key=b"a", watch_id=7).next().cancel_reason, "mvcc: duplicate watch ID provided on the WatchStream")
        watches.cancel(7)
        canceled = watches.next()
        expect((canceled.watch_id, canceled.canceled, canceled.compact_revision), (7, True, 0))
        expect(watches.create(key=b"a", watch_id=7).next().watch_id, 7)


def test_progress_is_told_on_request(store):
    with Watches(store).create(**store.all()).create(key=store.prefix + b"b") as watches:
        watches.next(), watches.next()
        revision = store.put(b"a")
        watches.next()
        watches.progress()
        told = watches.next()
        expect((told.watch_id, told.header.revision, len(told.events)), (-1, revision, 0))


@pytest.mark.parametrize("start", ["present", "history", "next", "future", "compacted"])
def test_a_later_watch_does_not_silence_a_progress_request(store, start):
    compacted, first, last = store.put(b"a"), store.put(b"a"), store.put(b"a")
    store.kv.Compact(rpc.CompactionRequest(revision=first, physical=True), timeout=SECONDS)
    revision = {"present": 0, "history": first, "next": last + 1, "future": last + 1000, "compacted": compacted}[start]
    with Watches(store).create(key=store.prefix + b"quiet") as watches:
        watches.next()
        watches.progress()
        watches.create(**store.all(), start_revision=revision)
        earlier = []
        while (answer := watches.next()).watch_id != -1:
            earlier.append(answer)
        expect(answer.header.revision, last)
        # etcd queues its answer apart from `created`, so either may come first.
        if earlier and not store.is_etcd:
            expect(start in ("future", "compacted"), False)
            expect([event.kv.mod_revision for told in earlier for event in told.events], [first, last] if start == "history" else [])


def test_large_revisions_come_whole_or_in_fragments(store):
    large = b"x" * (1 << 20)
    for number in range(4):
        store.put(b"%d" % number, large)
    with Watches(store).create(**store.all(), prev_kv=True).create(**store.all(), prev_kv=True, fragment=True) as watches:
        watches.next(), watches.next()
        store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=SECONDS)
        counts = {0: [], 1: []}
        while sum(counts[0]) < 4 or sum(counts[1]) < 4:
            answer = watches.next()
            counts[answer.watch_id].append(len(answer.events))
            expect(answer.fragment, answer.watch_id == 1 and sum(counts[1]) < 4)
        expect((counts[0], len(counts[1]) > 1), ([4], True))


def test_a_thousand_watches_on_a_stream_whose_client_sleeps(store):
    with Watches(store) as watches:
        for number in range(1000):
            watches.create(key=store.prefix + b"%03d" % number)
        expect(sorted(watches.next().watch_id for _ in range(1000)), list(range(1000)))
        value = b"x" * 20_000
        for number in range(0, 1000, 50):
            for _ in range(3):
                store.put_all([b"%03d" % key for key in range(number, number + 50)], value)
        told = {}
        for event in watches.events(3000):
            told.setdefault(event.kv.key, []).append(event.kv.version)
        expect(set(map(tuple, told.values())), {(1, 2, 3)})
        expect(len(told), 1000)


# Lease


def test_leases(store):
    lease = store.grant(60)
    expect((lease.TTL, lease.error, lease.ID > 0), (60, "", True))
    chosen = 1000 + int.from_bytes(store.prefix, "big") % 10**9
    began = time.monotonic()
    expect(store.grant(700, chosen).ID, chosen)
    fails("FAILED_PRECONDITION", "etcdserver: lease already exists", store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=7, ID=chosen))
    fails("OUT_OF_RANGE", "etcdserver: too large lease TTL", store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=9_000_000_001))
    for name in (b"a", b"b"):
        store.put(name, lease=chosen)
    listed = store.leases.LeaseLeases(rpc.LeaseLeasesRequest(), timeout=SECONDS).leases
    expect({each.ID for each in listed} >= {lease.ID, chosen}, True)
    left = store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=chosen, keys=True), timeout=SECONDS)
    expect((left.ID, left.grantedTTL, sorted(left.keys)), (chosen, 700, [store.prefix + b"a", store.prefix + b"b"]))
    assert 699 - (time.monotonic() - began) <= left.TTL <= 700
    revision = store.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=chosen), timeout=SECONDS).header.revision
    expect((store.keys(), store.put(b"c")), ([], revision + 1))
    fails("NOT_FOUND", "etcdserver: requested lease not found", store.leases.LeaseRevoke, rpc.LeaseRevokeRequest(ID=chosen))
    gone = store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=chosen, keys=True), timeout=SECONDS)
    expect((gone.ID, gone.TTL, gone.grantedTTL), (chosen, -1, 0))


def test_leases_are_kept_alive_in_the_order_of_the_questions(store):
    kept, forgotten = store.grant(600).ID, store.grant(3).ID
    store.put(b"forgotten", lease=forgotten)
    store.put(b"kept", lease=kept)
    eventually(lambda: store.keys() == [store.prefix + b"kept"], "a key ends with its lease", pause=0.1)
    began = time.monotonic()
    questions = [rpc.LeaseKeepAliveRequest(ID=kept), rpc.LeaseKeepAliveRequest(ID=1)] * 8
    answers = [(answer.ID, answer.TTL) for answer in store.leases.LeaseKeepAlive(iter(questions), timeout=SECONDS)]
    expect(answers, [(kept, 600), (1, 0)] * 8)
    # The three seconds since the grant no longer count.
    left = store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=kept), timeout=SECONDS).TTL
    assert left >= 599 - (time.monotonic() - began)


# Maintenance and Cluster


def test_maintenance(store):
    status = store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS)
    members = store.cluster.MemberList(rpc.MemberListRequest(linearizable=True), timeout=SECONDS).members
    expect((status.leader in [member.ID for member in members], status.dbSize >= status.dbSizeInUse > 0, status.isLearner,
            list(status.errors)), (True, True, False, []))
    expect(status.raftIndex >= status.raftAppliedIndex > 0 and status.raftTerm > 0, True)
    expect([len(member.clientURLs) for member in members], [1] * len(members))
    expect(status.header.member_id in [member.ID for member in members], True)
    store.maintenance.Defragment(rpc.DefragmentRequest(), timeout=SECONDS)
    expect(len(store.maintenance.Alarm(rpc.AlarmRequest(), timeout=SECONDS).alarms), 0)
    revision = store.put(b"a")
    before = store.maintenance.HashKV(rpc.HashKVRequest(revision=revision), timeout=SECONDS)
    store.put(b"a")
    after = store.maintenance.HashKV(rpc.HashKVRequest(revision=revision), timeout=SECONDS)
    expect((after.hash, before.hash != 0), (before.hash, True))
    fails("OUT_OF_RANGE", "etcdserver: mvcc: required revision is a future revision", store.maintenance.HashKV,
          rpc.HashKVRequest(revision=revision + 100))


def test_changes_of_members_that_cannot_be(store):
    fails("NOT_FOUND", "etcdserver: member not found", store.cluster.MemberRemove, rpc.MemberRemoveRequest(ID=5))
    fails("INVALID_ARGUMENT", "etcdserver: given member URLs are invalid", store.cluster.MemberAdd, rpc.MemberAddRequest(peerURLs=["n4"]))
    member = store.cluster.MemberList(rpc.MemberListRequest(), timeout=SECONDS).members[0]
    fails("FAILED_PRECONDITION", "etcdserver: can only promote a learner member", store.cluster.MemberPromote,
          rpc.MemberPromoteRequest(ID=member.ID))
    fails("FAILED_PRECONDITION", "etcdserver: Peer URLs already exists", store.cluster.MemberAdd,
          rpc.MemberAddRequest(peerURLs=member.peerURLs))


# Lock and Election


def test_a_holder_that_asks_again_and_gives_up_keeps_its_lock(store):
    request = lock_pb2.LockRequest(name=store.prefix + b"again", lease=store.grant().ID)
    key = rpc.RangeRequest(key=store.locks.Lock(request, timeout=SECONDS).key)
    held = store.kv.Range(key, timeout=SECONDS).kvs[0]
    for number in range(100):
        again = store.locks.Lock.future(request, timeout=SECONDS)
        time.sleep(number / 25_000)
        again.cancel()
    store.locks.Lock(request, timeout=SECONDS)
    expect(store.kv.Range(key, timeout=SECONDS).kvs[0].create_revision, held.create_revision)


def test_a_waiter_that_asks_again_and_gives_up_leaves_the_queue(store):
    name = store.prefix + b"queue"
    held = store.locks.Lock(lock_pb2.LockRequest(name=name), timeout=SECONDS)
    lease = store.grant().ID
    # As a call leaves it whose member has died.
    store.put(b"queue/%x" % lease, b"", lease=lease)

    def applied():
        return store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).raftAppliedIndex

    store.keys()
    before = applied()
    waiter = store.locks.Lock.future(lock_pb2.LockRequest(name=name, lease=lease), timeout=SECONDS)
    eventually(lambda: applied() > before, "the call has found its key")
    store.put(b"later")
    waiter.cancel()
    eventually(lambda: store.keys(b"queue/") == [held.key], "only the holder's key is left")
    # Its expiry would add a revision during another test.
    store.locks.Unlock(lock_pb2.UnlockRequest(key=held.key), timeout=SECONDS)


def test_a_lock_has_one_holder_at_a_time(store):
    first, second = store.grant().ID, store.grant().ID
    name = store.prefix + b"lock"
    held = store.locks.Lock(lock_pb2.LockRequest(name=name, lease=first), timeout=SECONDS)
    expect(held.key, b"%s/%x" % (name, first))
    expect(store.locks.Lock(lock_pb2.LockRequest(name=name, lease=first), timeout=SECONDS).key, held.key)
    waiting = store.locks.Lock.future(lock_pb2.LockRequest(name=name, lease=second), timeout=SECONDS)
    began = time.monotonic()
    given_up = store.locks.Lock.future(lock_pb2.LockRequest(name=name), timeout=1)
    # When etcd's timer fires before the client's, etcd ends the call as UNKNOWN.
    if not (store.is_etcd and given_up.code() == grpc.StatusCode.UNKNOWN and time.monotonic() - began > 0.5):
        expect(given_up.code(), grpc.StatusCode.DEADLINE_EXCEEDED)
    expect(waiting.done(), False)
    store.locks.Unlock(lock_pb2.UnlockRequest(key=held.key), timeout=SECONDS)
    expect(waiting.result().key, b"%s/%x" % (name, second))
    store.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=second), timeout=SECONDS)
    fails("UNKNOWN", "etcdserver: requested lease not found", store.locks.Lock, lock_pb2.LockRequest(name=name, lease=second))


def test_an_election_has_one_leader_and_observers_hear_of_each(store):
    first, second = store.grant().ID, store.grant().ID
    name = store.prefix + b"office"
    fails("UNKNOWN", "election: no leader", store.elections.Leader, election_pb2.LeaderRequest(name=name))
    observed = store.elections.Observe(election_pb2.LeaderRequest(name=name), timeout=3 * SECONDS)
    won = store.elections.Campaign(election_pb2.CampaignRequest(name=name, lease=first, value=b"one"), timeout=SECONDS).leader
    expect((won.name, won.key, won.lease), (name, b"%s/%x" % (name, first), first))
    expect(next(observed).kv.value, b"one")
    waiting = store.elections.Campaign.future(election_pb2.CampaignRequest(name=name, lease=second, value=b"two"), timeout=SECONDS)
    store.elections.Proclaim(election_pb2.ProclaimRequest(leader=won, value=b"one more"), timeout=SECONDS)
    expect(next(observed).kv.value, b"one more")
    expect(store.elections.Leader(election_pb2.LeaderRequest(name=name), timeout=SECONDS).kv.value, b"one more")
    expect(waiting.done(), False)
    store.elections.Resign(election_pb2.ResignRequest(leader=won), timeout=SECONDS)
    expect(waiting.result().leader.lease, second)
    expect(next(observed).kv.value, b"two")
    fails("UNKNOWN", "election: not leader", store.elections.Proclaim, election_pb2.ProclaimRequest(leader=won, value=b"x"))
    observed.cancel()


def test_an_election_refuses_an_empty_key_and_a_large_value(store):
    leader = election_pb2.LeaderKey(name=store.prefix, rev=1, lease=store.grant().ID)
    fails("UNKNOWN", "etcdserver: key is not provided", store.elections.Resign, election_pb2.ResignRequest(leader=leader))
    fails("UNKNOWN", "etcdserver: key is not provided", store.elections.Proclaim, election_pb2.ProclaimRequest(leader=leader))
    large = election_pb2.CampaignRequest(name=leader.name, lease=leader.lease, value=bytes(1_600_000))
    fails("UNKNOWN", "etcdserver: request is too large", store.elections.Campaign, large)


@pytest.mark.parametrize(("size", "code", "text"), [
    (1, "INTERNAL", "grpc: error unmarshalling request: "),
    *[(size, "RESOURCE_EXHAUSTED", f"grpc: received message larger than max ({size} vs. 2097152)") for size in (2_200_000, 6_000_000)]])
def test_a_malformed_or_huge_message_gets_the_error_of_grpc_go(store, size, code, text):
    refused = store.channel.unary_unary("/etcdserverpb.KV/Put").future(b"\x0a" * size, timeout=SECONDS)
    expect((refused.code().name, refused.details()[:len(text)]), (code, text))
