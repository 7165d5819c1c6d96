"""etcd's services beside KV, through the stubs of proto/etcd: each check passes with real etcd, and with every member of ours.

    etcd_services.py BINARIES [WORD]      only the checks whose title has WORD
"""

import itertools
import os
import queue
import signal
import subprocess
import sys
import threading
import time

import grpc

from cluster import Cluster
from etcd_stores import ETCDCTL, Etcd, etcd_stubs, wait_until_ready
from expect import eventually
from runner import Runner, checks_of

rpc, stubs = etcd_stubs()
from etcd import election_pb2, election_pb2_grpc, lock_pb2, lock_pb2_grpc  # noqa: E402

SECONDS = 20
names = (f"check{number}/".encode() for number in itertools.count())


def expect(found, wanted):
    if found != wanted:
        raise AssertionError(f"{found} instead of {wanted}")


def shown(event):
    """type, key's last letter, value, created, modified, version; and the value before."""
    kv = event.kv
    return (event.type, kv.key[-1:], kv.value, kv.create_revision, kv.mod_revision, kv.version, event.prev_kv.value)


# KV


def check_a_member_knows_what_was_compacted_through_it(store):
    for _ in range(10):
        first, second = store.put(b"a"), store.put(b"a")
        store.kv.Compact(rpc.CompactionRequest(revision=second), timeout=SECONDS)
        fails("OUT_OF_RANGE", "etcdserver: mvcc: required revision has been compacted", store.kv.Range,
              rpc.RangeRequest(key=store.prefix + b"a", revision=first, serializable=True))


# Watch


def check_a_watch_tells_each_revision_whole_with_what_was_before(store):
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


def check_a_stream_has_many_watches_with_ids_of_their_own(store):
    with Watches(store) as watches:
        for wanted, given in [(0, 0), (7, 7), (0, 1), (2, 2), (0, 3)]:
            expect(watches.create(key=store.prefix + b"a", watch_id=wanted).next().watch_id, given)
        refused = watches.create(key=b"a", watch_id=7).next()
        expect((refused.watch_id, refused.created, refused.canceled, refused.cancel_reason),
               (-1, True, True, "mvcc: duplicate watch ID provided on the WatchStream"))
        refused = watches.create(key=b"b", range_end=b"a").next()
        expect((refused.watch_id, refused.created, refused.canceled, refused.cancel_reason), (-1, True, True, "mvcc: watcher range is empty"))
        watches.cancel(99)
        watches.cancel(7)
        canceled = watches.next()
        expect((canceled.watch_id, canceled.created, canceled.canceled, canceled.cancel_reason), (7, False, True, ""))
        store.put(b"a")
        expect(sorted(watches.next().watch_id for _ in range(4)), [0, 1, 2, 3])


def check_filters_leave_out_puts_or_deletions(store):
    for filters, told in [([0], [1]), ([1], [0, 0]), ([], [0, 1, 0])]:
        with Watches(store).create(**store.all(), filters=filters) as watches:
            watches.next()
            store.put(b"a")
            store.delete(b"a")
            store.put(b"a")
            expect([event.type for event in watches.events(len(told))], told)


def check_a_watch_begins_in_the_past_or_in_the_future(store):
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


def check_a_watch_from_before_a_compaction_is_canceled_and_one_from_there_is_not(store):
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


def check_progress_is_told_on_request(store):
    with Watches(store).create(**store.all()).create(key=store.prefix + b"b") as watches:
        watches.next(), watches.next()
        revision = store.put(b"a")
        watches.next()
        watches.progress()
        told = watches.next()
        expect((told.watch_id, told.header.revision, len(told.events)), (-1, revision, 0))


def check_large_revisions_come_whole_or_in_fragments(store):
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


def check_a_thousand_watches_on_a_stream_whose_client_sleeps(store):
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


def check_leases(store):
    lease = store.grant(60)
    expect((lease.TTL, lease.error, lease.ID > 0), (60, "", True))
    chosen = 1000 + int.from_bytes(store.prefix, "big") % 10**9
    expect(store.grant(7, chosen).ID, chosen)
    fails("FAILED_PRECONDITION", "etcdserver: lease already exists", store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=7, ID=chosen))
    fails("OUT_OF_RANGE", "etcdserver: too large lease TTL", store.leases.LeaseGrant, rpc.LeaseGrantRequest(TTL=9_000_000_001))
    for name in (b"a", b"b"):
        store.put(name, lease=chosen)
    expect(set(lease.ID for lease in store.leases.LeaseLeases(rpc.LeaseLeasesRequest(), timeout=SECONDS).leases) >= {lease.ID, chosen}, True)
    left = store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=chosen, keys=True), timeout=SECONDS)
    expect((left.ID, left.grantedTTL, 4 <= left.TTL <= 7, sorted(left.keys)), (chosen, 7, True, [store.prefix + b"a", store.prefix + b"b"]))
    revision = store.leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=chosen), timeout=SECONDS).header.revision
    expect((store.keys(), store.put(b"c")), ([], revision + 1))
    fails("NOT_FOUND", "etcdserver: requested lease not found", store.leases.LeaseRevoke, rpc.LeaseRevokeRequest(ID=chosen))
    gone = store.leases.LeaseTimeToLive(rpc.LeaseTimeToLiveRequest(ID=chosen, keys=True), timeout=SECONDS)
    expect((gone.ID, gone.TTL, gone.grantedTTL), (chosen, -1, 0))


def check_leases_are_kept_alive_in_the_order_of_the_questions(store):
    lease = store.grant(3).ID
    store.put(b"a", lease=lease)

    def questions():
        for _ in range(8):
            yield rpc.LeaseKeepAliveRequest(ID=lease)
            yield rpc.LeaseKeepAliveRequest(ID=1)
            time.sleep(0.5)

    answers = [(answer.ID, answer.TTL) for answer in store.leases.LeaseKeepAlive(questions(), timeout=SECONDS)]
    expect(answers, [(lease, 3), (1, 0)] * 8)
    expect(len(store.keys()), 1)
    until = time.monotonic() + 10
    while store.keys():
        if time.monotonic() > until:
            raise AssertionError("the key outlives its lease")
        time.sleep(0.1)


# Maintenance and Cluster


def check_maintenance(store):
    status = store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS)
    members = store.cluster.MemberList(rpc.MemberListRequest(linearizable=True), timeout=SECONDS).members
    expect((status.leader in [member.ID for member in members], status.dbSize >= status.dbSizeInUse > 0, status.isLearner, list(status.errors)),
           (True, True, False, []))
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


def check_changes_of_members_that_cannot_be(store):
    fails("NOT_FOUND", "etcdserver: member not found", store.cluster.MemberRemove, rpc.MemberRemoveRequest(ID=5))
    fails("INVALID_ARGUMENT", "etcdserver: given member URLs are invalid", store.cluster.MemberAdd, rpc.MemberAddRequest(peerURLs=["n4"]))
    member = store.cluster.MemberList(rpc.MemberListRequest(), timeout=SECONDS).members[0]
    fails("FAILED_PRECONDITION", "etcdserver: can only promote a learner member", store.cluster.MemberPromote, rpc.MemberPromoteRequest(ID=member.ID))
    fails("FAILED_PRECONDITION", "etcdserver: Peer URLs already exists", store.cluster.MemberAdd, rpc.MemberAddRequest(peerURLs=member.peerURLs))


# Lock and Election


def check_a_holder_that_asks_again_and_gives_up_keeps_its_lock(store):
    request = lock_pb2.LockRequest(name=store.prefix + b"again", lease=store.grant().ID)
    key = rpc.RangeRequest(key=store.locks.Lock(request, timeout=SECONDS).key)
    held = store.kv.Range(key, timeout=SECONDS).kvs[0]
    for number in range(100):
        again = store.locks.Lock.future(request, timeout=SECONDS)
        time.sleep(number / 25_000)
        again.cancel()
    store.locks.Lock(request, timeout=SECONDS)
    expect(store.kv.Range(key, timeout=SECONDS).kvs[0].create_revision, held.create_revision)


def check_a_waiter_that_asks_again_and_gives_up_leaves_the_queue(store):
    name = store.prefix + b"queue"
    held = store.locks.Lock(lock_pb2.LockRequest(name=name), timeout=SECONDS)
    lease = store.grant().ID
    # As a call leaves it whose member has died.
    store.put(b"queue/%x" % lease, b"", lease=lease)
    store.locks.Lock.future(lock_pb2.LockRequest(name=name, lease=lease), timeout=1).exception()
    eventually(lambda: store.keys(b"queue/") == [held.key], "only the holder's key is left")


def check_a_lock_has_one_holder_at_a_time(store):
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


def check_an_election_has_one_leader_and_observers_hear_of_each(store):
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


# Of ours alone


def only_ours(cluster):
    """Checks that need more than one member, or our own programs."""
    stores = [Store(endpoint) for endpoint in cluster.endpoints]

    def leader():
        statuses = [store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS) for store in stores]
        return next(number for number, status in enumerate(statuses) if status.leader == status.header.member_id)

    def freeze(number):
        cluster.processes[number].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, cluster.processes[number].pid, os.WSTOPPED)

    def the_store_has_the_same_hash_everywhere():
        revision = stores[0].put(b"a")
        expect(len({store.maintenance.HashKV(rpc.HashKVRequest(revision=revision), timeout=SECONDS).hash for store in stores}), 1)

    # etcd 3.4 knows neither call.
    def nothing_is_downgraded_and_there_are_no_users():
        downgrade = stores[0].maintenance.Downgrade
        fails("INVALID_ARGUMENT", "etcdserver: wrong downgrade target version format", downgrade, rpc.DowngradeRequest(version="x"))
        fails("INVALID_ARGUMENT", "etcdserver: invalid downgrade target version", downgrade, rpc.DowngradeRequest(version="3.1"))
        fails("FAILED_PRECONDITION", "etcdserver: no inflight downgrade job", downgrade, rpc.DowngradeRequest(action=2))
        auth = stubs.AuthStub(stores[0].channel).AuthStatus(rpc.AuthStatusRequest(), timeout=SECONDS)
        expect((auth.enabled, auth.authRevision), (False, 1))

    def etcdctl_saves_a_snapshot_that_we_restore():
        stores[0].put(b"kept", b"value")
        file, directory = cluster.directory / "saved.db", cluster.directory / "restored"
        subprocess.run([ETCDCTL, "--endpoints", cluster.endpoints[1], "snapshot", "save", file], check=True, capture_output=True)
        subprocess.run([cluster.binaries / "swiftwater", "restore", file, "--data-dir", directory], check=True, capture_output=True)
        saved = file.read_bytes()
        file.write_bytes(saved[:-1] + bytes([saved[-1] ^ 1]))
        damaged = subprocess.run([cluster.binaries / "swiftwater", "restore", file, "--data-dir", f"{directory}2"], check=False, capture_output=True)
        expect(damaged.returncode, 65)

    def leadership_moves():
        leader = stores[0].maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).leader
        ids = [store.maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).header.member_id for store in stores]
        other = next(number for number in ids if number != leader)
        fails("FAILED_PRECONDITION", "etcdserver: not leader", stores[ids.index(other)].maintenance.MoveLeader, rpc.MoveLeaderRequest(targetID=other))
        old = stores[ids.index(leader)]
        fails("FAILED_PRECONDITION", "etcdserver: bad leader transferee", old.maintenance.MoveLeader, rpc.MoveLeaderRequest(targetID=5))
        old.maintenance.MoveLeader(rpc.MoveLeaderRequest(targetID=other), timeout=SECONDS)
        expect(stores[ids.index(other)].maintenance.Status(rpc.StatusRequest(), timeout=SECONDS).leader, other)

    # etcd does so since 3.4.25.
    def progress_never_overtakes_what_a_new_watch_has_to_tell():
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
                        expect(event.kv.mod_revision > progress, True)
                    count += len(answer.events)

    def a_call_that_ends_late_takes_no_lock_from_its_repeat():
        number = leader()
        store, slow = stores[number], stores[number - 1]
        name = store.prefix + b"late"
        holder = store.locks.Lock(lock_pb2.LockRequest(name=name), timeout=SECONDS)
        request = lock_pb2.LockRequest(name=name, lease=store.grant().ID)
        first = slow.locks.Lock.future(request)
        eventually(lambda: len(store.keys(b"late/")) == 2, "the first call waits")
        freeze(number - 1)
        try:
            first.cancel()
            store.locks.Unlock(lock_pb2.UnlockRequest(key=holder.key), timeout=SECONDS)
            held = store.locks.Lock(request, timeout=SECONDS)
        finally:
            cluster.processes[number - 1].send_signal(signal.SIGCONT)
        # The member that wakes up gives the first call up before it takes this one.
        expect(slow.locks.Lock.future(lock_pb2.LockRequest(name=name), timeout=2).code(), grpc.StatusCode.DEADLINE_EXCEEDED)
        expect(held.key in store.keys(b"late/"), True)

    def a_waiter_that_gives_up_while_the_leader_fails_leaves_the_queue():
        number = leader()
        store = stores[number - 1]
        name = store.prefix + b"ghost"
        holder = store.locks.Lock(lock_pb2.LockRequest(name=name), timeout=SECONDS)
        waiter = store.locks.Lock.future(lock_pb2.LockRequest(name=name, lease=store.grant(600).ID))
        eventually(lambda: len(store.keys(b"ghost/")) == 2, "the second call waits")
        freeze(number)
        waiter.cancel()
        # It leaves by way of the frozen leader, until there is another.
        store.keys(b"ghost/")
        cluster.processes[number].kill()
        cluster.processes[number].wait()
        cluster.restart(number)
        eventually(lambda: store.keys(b"ghost/") == [holder.key], "only the holder's key is left")
        wait_until_ready(cluster.endpoints[number])

    def a_stream_that_needs_a_leader_ends_without_one():
        with Watches(stores[0], [("hasleader", "true")]).create(key=b"a") as needing, Watches(stores[0]).create(key=b"a") as patient:
            needing.next(), patient.next()
            for process in cluster.processes[1:]:
                process.kill()
            try:
                raise AssertionError(f"it hears {needing.next()}")
            except grpc.RpcError as error:
                expect((error.code(), error.details()), (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"))
            expect(patient.stream.is_active(), True)
            for number in (1, 2):
                cluster.processes[number].wait()
                cluster.restart(number)
            wait_until_ready(cluster.endpoints[0])
            revision = stores[0].kv.Put(rpc.PutRequest(key=b"a"), timeout=SECONDS).header.revision
            expect(patient.next().events[0].kv.mod_revision, revision)

    return [(check.__name__.replace("_", " "), check) for check in (
        the_store_has_the_same_hash_everywhere, nothing_is_downgraded_and_there_are_no_users, etcdctl_saves_a_snapshot_that_we_restore, leadership_moves,
        progress_never_overtakes_what_a_new_watch_has_to_tell, a_call_that_ends_late_takes_no_lock_from_its_repeat,
        a_waiter_that_gives_up_while_the_leader_fails_leaves_the_queue, a_stream_that_needs_a_leader_ends_without_one)]


def main():
    if not 2 <= len(sys.argv) <= 3:
        sys.exit(__doc__)
    word = sys.argv[2] if len(sys.argv) > 2 else ""
    runner = Runner()
    with Etcd(1, ["--unsafe-no-fsync"]) as etcd, Cluster(sys.argv[1]) as cluster:
        for endpoint in etcd.endpoints + cluster.endpoints:
            wait_until_ready(endpoint)
        # First, as long as the store is small.
        for title, check in only_ours(cluster):
            if word in title:
                runner.check(title, check)
        for title, check in checks_of(sys.modules[__name__]):
            if word in title:
                for place, endpoint in enumerate(etcd.endpoints + cluster.endpoints):
                    runner.check(f"{title}, {f'n{place}' if place else 'real etcd'}", check, Store(endpoint, is_etcd=place == 0))
        if runner.failures:
            print(cluster.logs())
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
