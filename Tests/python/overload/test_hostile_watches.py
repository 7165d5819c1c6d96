"""Watchers and observers that ask for very much, and read it late or never: the member stays small, and no event is lost."""

import contextlib
import gzip
import select
import time

import httpx
import pytest
from etcd import election_pb2, lock_pb2
from etcd import rpc_pb2 as rpc
from etcd_floods import KEYS, append_item, fill, flood, overwrite
from etcd_services import Store, Watches
from expect import equal, eventually, true
from http2 import GZIP, HEADERS, WATCH, Streams, call, framed, greet, wait_for_headers, wait_until_read
from latency import serve
from process_memory import peak_mib
from raw_protobuf import field
from work import costing_less_than, idle_turns, longest_turn, turns

# A new member for each test, since tests measure its peak memory.
pytestmark = [pytest.mark.suite(seconds=40), pytest.mark.cluster(members=1)]


def test_idle_observers_of_an_election_keep_no_old_values(cluster, store):
    """Each observer begins at another version of the store. The versions take 320 MiB together."""
    store.elections.Campaign(election_pb2.CampaignRequest(name=b"office", lease=store.grant(600).ID), timeout=60)
    observers = []
    for _ in range(40):
        overwrite(store, 8)
        observers.append(store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), timeout=120))
        next(observers[-1])
    true(peak_mib(cluster[0]) < 300, f"{peak_mib(cluster[0])} MiB")


def test_one_put_is_not_copied_for_all_its_watches_at_once(cluster, store):
    """The watches have different ranges, so they share no event. Copies of the long key would take 600 MB."""
    count = 10_000
    ranges = ({"key": store.prefix, "range_end": store.prefix + b"z%d" % number} for number in range(count))
    stream = store.watches.Watch((rpc.WatchRequest(create_request=keys) for keys in ranges), timeout=60)
    true(all(next(stream).created for _ in range(count)), "a watch was not created")
    store.put(b"short", bytes(1_000))
    equal(sorted(next(stream).watch_id for _ in range(count)), list(range(count)))
    revision = store.put(b"k" * 60_000)
    equal(next(stream).events[0].kv.mod_revision, revision)
    stream.cancel()
    true(peak_mib(cluster[0]) < 300, f"{peak_mib(cluster[0])} MiB")


@pytest.mark.latency
def test_watches_of_a_large_revision_keep_nobody_waiting(cluster, store):
    """Each of them hears the revision whole, once, between its neighbours."""
    fill(store, bytes(200))
    other = Store(cluster.endpoints[0])
    first = store.put(b"00000")
    store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()))
    store.put(b"last")
    with Watches(store) as unread, Watches(store) as read:
        for stream in [unread] * 100 + [read] * 2:
            stream.create(**store.all(), start_revision=first + (stream is unread), prev_kv=True)
        unread.next()
        with costing_less_than(400, cluster[0]):
            serve("a write beside watches of a large revision", 0.5, lambda: other.put(b"honest"), 21)
        unread.stream.cancel()
        heard = {0: [], 1: []}
        while min(map(len, heard.values())) < KEYS + 2:
            answer = read.next()
            revisions = [event.kv.mod_revision - first for event in answer.events]
            true(revisions.count(1) in (0, KEYS), "a part of a revision")
            heard[answer.watch_id] += revisions
        equal(list(heard.values()), [[0] + [1] * KEYS + [2]] * 2)


def test_many_watches_on_one_stream_keep_nobody_waiting(cluster, store):
    """Not when their progress is asked for again and again, nor when they end. With long keys there are fewer."""
    def requests(count, **watch):
        yield from [rpc.WatchRequest(create_request=watch)] * count
        yield from [rpc.WatchRequest(progress_request={})] * 500
        # Watches of a future revision get no progress, so this is their first answer.
        yield rpc.WatchRequest(cancel_request={})

    other = Store(cluster.endpoints[0])
    for start in (0, 10**9):
        stream = store.watches.Watch(requests(5_000, key=b"many", start_revision=start), timeout=60)
        next(answer for answer in stream if not answer.created)
        stream.cancel()
        other.put(b"honest")
    stream = store.watches.Watch(requests(1_000, key=b"a" * 60_000, range_end=b"b" * 60_000), timeout=60)
    refused = next(answer for answer in stream if answer.canceled)
    true(refused.created and "too many requests" in refused.cancel_reason, refused.cancel_reason)
    # The watches that were established go on.
    other.kv.Put(rpc.PutRequest(key=b"ab"), timeout=60)
    next(answer for answer in stream if answer.events)
    stream.cancel()
    other.put(b"honest")
    true((longest := longest_turn(cluster[0])) < 200, f"a turn took {longest:.0f} units of work")


def observe(stack, cluster, count, name=b"office"):
    """So many idle observers on one connection."""
    request = gzip.compress(election_pb2.LeaderRequest(name=name).SerializeToString())
    calls = [call(2 * n + 1, b"/v3electionpb.Election/Observe", request, GZIP, flag=b"\1") for n in range(count)]
    wait_until_read(stack.enter_context(greet(cluster[0])), b"".join(calls))


def test_cancelled_watches_that_waited_for_room_are_forgotten(cluster, store):
    """An unread Range takes the room of the connection. The keys of 3,000 watches take 390 MB."""
    store.kv.Put(rpc.PutRequest(key=b"m", value=b"v"))
    for number in range(6):
        store.kv.Put(rpc.PutRequest(key=b"0%d" % number, value=bytes(1 << 20)))
    watch = {"key": b"a" * 65_000, "range_end": b"z" * 65_000, "start_revision": 2}
    creations = [framed(rpc.WatchRequest(create_request={**watch, "watch_id": n}), packs=True) for n in range(1, 101)]
    with contextlib.closing(Streams(cluster[0], window=0)) as streams:
        streams.connection.sendall(call(1, b"/etcdserverpb.KV/Range", rpc.RangeRequest(key=b"0", range_end=b"1").SerializeToString()))
        while streams.read()[0][3] != HEADERS:
            pass
        streams.open(3, WATCH)
        for _ in range(30):
            streams.ask(3, creations)
            store.put(b"pace")
            streams.ask(3, [framed(rpc.WatchRequest(cancel_request={"watch_id": n})) for n in range(1, 101)])
    true(peak_mib(cluster[0]) < 250, f"{peak_mib(cluster[0])} MiB")


def test_a_connection_with_all_watches_there_may_be_neither_locks_out_nor_delays_another(cluster, store):
    """Its ranges hold no key that changes."""
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 100_000, lambda n: {"key": b"a%d" % n, "range_end": b"b"})
        taken = turns_until_heard(cluster, store, lambda: [store.put_all([b"%d" % number for number in range(125)]) for _ in range(16)])
        true(taken < 1_000, f"{taken} turns for 2,000 changes")


def watch_much(stack, cluster, count, watch):
    """So many watches on one stream, which reads no event."""
    streams = stack.enter_context(contextlib.closing(Streams(cluster[0])))
    streams.open(1, WATCH)
    for first in range(0, count, 5_000):
        streams.ask(1, [framed(rpc.WatchRequest(create_request=watch(n))) for n in range(first, min(count, first + 5_000))])


def turns_until_heard(cluster, store, changes=lambda: None):
    """From before a new watcher begins until it hears of its key, which changes after `changes`."""
    before = turns(cluster[0])
    honest = store.watches.Watch(iter([rpc.WatchRequest(create_request={"key": store.prefix + b"~last"})]), timeout=60)
    equal(next(honest).cancel_reason, "")
    changes()
    store.put(b"~last")
    next(answer for answer in honest if answer.events)
    honest.cancel()
    return turns(cluster[0]) - before


def test_a_connection_whose_watches_read_much_of_the_past_delays_no_other(cluster, store):
    for _ in range(100):
        store.put_all([b"%d" % number for number in range(125)])
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 10_000, lambda _: {"key": b"nothing", "start_revision": 1})
        true((taken := turns_until_heard(cluster, store)) < 2_000, f"{taken} turns")


def test_watches_that_filter_out_every_change_delay_no_other(cluster, store):
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 30_000, lambda n: {"key": b"\0%d" % n, "range_end": store.prefix + b"}", "filters": ["NOPUT"]})
        with costing_less_than(1_000, cluster[0]):
            turns_until_heard(cluster, store, lambda: [store.put_all([b"%d" % number for number in range(125)]) for _ in range(8)])


def test_watches_of_future_revisions_cost_a_write_nothing(cluster, store):
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 30_000, lambda n: {"key": b"nothing", "start_revision": 5 + n})
        with costing_less_than(80, cluster[0]):
            for _ in range(100):
                store.put(b"k")
                # Work that a write leaves behind must not be merged with that of the next.
                time.sleep(0.01)


def test_many_watches_that_a_large_revision_leaves_behind_are_each_handled_once(cluster, store):
    for first in range(0, 1_000, 125):
        store.put_all([b"%d" % number for number in range(first, first + 125)], bytes(1_000))
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 90_000, lambda _: {**store.all(), "prev_kv": True})
        with costing_less_than(2_000, cluster[0]):
            store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=60)
            store.kv.Put(rpc.PutRequest(key=b"honest"), timeout=60)
    true(peak_mib(cluster[0]) < 500, f"{peak_mib(cluster[0])} MiB")


def test_idle_observers_keep_nobody_from_resigning_locking_or_watching(cluster, store):
    leader = store.elections.Campaign(election_pb2.CampaignRequest(name=b"mine", lease=store.grant(600).ID), timeout=60).leader
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            observe(stack, cluster, 3_500)
        store.elections.Resign(election_pb2.ResignRequest(leader=leader), timeout=60)
        store.locks.Lock(lock_pb2.LockRequest(name=b"free"), timeout=60)
        with httpx.stream("GET", f"http://{cluster.endpoints[0]}/v1/kv/watch?key=a", timeout=60) as answer:
            equal(answer.status_code, 200)


def test_observers_whose_names_find_no_room_do_not_try_again_and_again(cluster):
    with contextlib.ExitStack() as stack:
        observe(stack, cluster, 1_000, name=b"e" * 60_000)
        eventually(lambda: idle_turns(cluster[0]) < 100, "the member comes to rest")


def test_one_connection_cannot_take_all_health_watches(cluster, store):
    path = "/grpc.health.v1.Health/Watch"
    eventually(lambda: store.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=60) == b"\x08\x01", "the member is ready")
    with flood(cluster, path.encode(), b"", 2_000) as connection:
        wait_for_headers(connection, 2_000)
        equal(next(store.channel.unary_stream(path)(b"", timeout=60)), b"\x08\x01")


def test_large_events_are_encoded_as_their_client_reads(cluster, store):
    """The ten lists are 60 MB as JSON. Forty streams watch their deletion, and none is read."""
    for number in range(10):
        append_item(store, b"l%d" % number, b"\1" * 1_000_000)
    watch = rpc.WatchRequest(create_request={"key": b"l", "range_end": b"m", "prev_kv": True})
    with flood(cluster, WATCH, watch.SerializeToString(), 40) as connection:
        wait_for_headers(connection, 40)
        store.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"l", range_end=b"m"), timeout=60)
        eventually(lambda: idle_turns(cluster[0]) < 50, "the member rests")
    true(peak_mib(cluster[0]) < 300, f"{peak_mib(cluster[0])} MiB")


def test_a_lock_does_not_wait_behind_observers_of_a_long_queue(cluster, store):
    fill(store, b"v")
    name = field(1, store.prefix.rstrip(b"/"))
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            connection = stack.enter_context(flood(cluster, b"/v3electionpb.Election/Observe", name, 10))
        eventually(lambda: select.select([connection], [], [], 0)[0], "the last connection is read")
        with costing_less_than(100, cluster[0]):
            store.locks.Lock(lock_pb2.LockRequest(name=b"other"), timeout=60)
