"""Clients of etcd's that ask for very much, and read it late or never: the member stays small and quick, and no event is lost.

    etcd_hostile.py BINARIES
"""

import collections
import contextlib
import gzip
import json
import pathlib
import re
import select
import socket
import struct
import sys
import time

import grpc
import httpx

from raw_protobuf import field
from cluster import Cluster
from etcd_services import Store, Watches, election_pb2, lock_pb2, rpc
from etcd_stores import wait_until_ready
from expect import equal, eventually, true
from hostile import call, until_closed
from http2 import ACK, DATA, HEADERS, PING, PREFACE, SETTINGS, WINDOW, decoded, frame, request_headers
from process_memory import memory_of
from runner import Runner, checks_of

KEYS = 50_000
WATCH, GZIP = b"/etcdserverpb.Watch/Watch", (b"grpc-encoding", b"gzip")


def fill(store, value):
    for first in range(0, KEYS, 125):
        store.put_all([b"%05d" % number for number in range(first, first + 125)], value)


def peak_mib(cluster):
    return memory_of(cluster.processes[0], "VmHWM") >> 20


def processor_seconds(cluster):
    return sum(map(int, pathlib.Path(f"/proc/{cluster.processes[0].pid}/stat").read_text().split()[13:15])) / 100


def overwrite(store, megabytes):
    """Compacts too, so that only readers keep the old values."""
    revisions = [store.put(b"%d" % number, bytes(1 << 20)) for number in range(megabytes)]
    store.kv.Compact(rpc.CompactionRequest(revision=revisions[-1]))


def wait_for_headers(connection, count):
    """Returns the last block."""
    with connection.makefile("rb") as frames:
        while count:
            head = frames.read(9)
            payload = frames.read(int.from_bytes(head[:3]))
            count -= head[3] == HEADERS
    return payload


def check_unread_range_streams_do_not_fill_the_member(cluster, store):
    fill(store, b"v")
    request = rpc.RangeRequest(**store.all()).SerializeToString()
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection, contextlib.suppress(ConnectionError):
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(2 * n + 1, b"/etcdserverpb.KV/RangeStream", request) for n in range(400)))
        # It opens no window, so its connection must go.
        while connection.recv(1 << 20):
            pass
    true(peak_mib(cluster) < 900, f"{peak_mib(cluster)} MiB")


def check_unread_ranges_pay_for_the_old_values_that_they_keep(cluster, store):
    """Forty answers of 20 MiB exceed the limit for unread answers once their values are overwritten."""
    overwrite(store, 20)
    request = rpc.RangeRequest(**store.all()).SerializeToString()
    for path in (b"/etcdserverpb.KV/RangeStream", b"/etcdserverpb.KV/Range"):
        with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
            connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(2 * n + 1, path, request) for n in range(40)))
            wait_for_headers(connection, 40)
            overwrite(store, 20)
            until_closed(connection, 10)


def check_idle_observers_of_an_election_keep_no_old_values(cluster, store):
    """Each observer begins at another version of the store. The versions take 320 MiB together."""
    store.elections.Campaign(election_pb2.CampaignRequest(name=b"office", lease=store.grant(600).ID), timeout=20)
    observers = []
    for _ in range(40):
        overwrite(store, 8)
        observers.append(store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), timeout=120))
        next(observers[-1])
    true(peak_mib(cluster) < 300, f"{peak_mib(cluster)} MiB")


def check_one_put_is_not_copied_for_all_its_watches_at_once(cluster, store):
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
    true(peak_mib(cluster) < 300, f"{peak_mib(cluster)} MiB")


def check_watches_of_a_large_revision_keep_nobody_waiting(cluster, store):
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
        waits = []
        for _ in range(21):
            began = time.monotonic()
            other.put(b"honest")
            waits.append(time.monotonic() - began)
        print(f"      an honest write waited {sorted(waits)[10] * 1000:.0f} ms at the median")
        true(sorted(waits)[10] < 0.2, waits)
        unread.stream.cancel()
        heard = {0: [], 1: []}
        while min(map(len, heard.values())) < KEYS + 2:
            answer = read.next()
            revisions = [event.kv.mod_revision - first for event in answer.events]
            true(revisions.count(1) in (0, KEYS), "a part of a revision")
            heard[answer.watch_id] += revisions
        equal(list(heard.values()), [[0] + [1] * KEYS + [2]] * 2)


def check_many_watches_on_one_stream_keep_nobody_waiting(cluster, store):
    """Not when their progress is asked for again and again, nor when they end. With long keys there are fewer."""
    def requests(count, **watch):
        yield from [rpc.WatchRequest(create_request=watch)] * count
        yield from [rpc.WatchRequest(progress_request={})] * 500
        # Watches of a future revision get no progress, so this is their first answer.
        yield rpc.WatchRequest(cancel_request={})

    other, before = Store(cluster.endpoints[0]), long_turns(cluster)
    for start in (0, 10**9):
        stream = store.watches.Watch(requests(5_000, key=b"many", start_revision=start), timeout=60)
        next(answer for answer in stream if not answer.created)
        stream.cancel()
        other.put(b"honest")
    stream = store.watches.Watch(requests(1_000, key=b"a" * 60_000, range_end=b"b" * 60_000), timeout=30)
    refused = next(answer for answer in stream if answer.canceled)
    true(refused.created and "too many requests" in refused.cancel_reason, refused.cancel_reason)
    # The watches that were established go on.
    other.kv.Put(rpc.PutRequest(key=b"ab"), timeout=20)
    next(answer for answer in stream if answer.events)
    stream.cancel()
    equal(long_turns(cluster), before)


def turns(cluster):
    buckets = re.findall(r'loop_turn_seconds_bucket{le="(.*)"} (\d+)', httpx.get(f"http://{cluster.endpoints[0]}/metrics").text)
    return {bound: int(count) for bound, count in buckets}


def long_turns(cluster):
    within = turns(cluster)
    return within["+Inf"] - within["1.0"]


def flood(cluster, path, request, count):
    connection = socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20)
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(2 * n + 1, path, request) for n in range(count)))
    return connection


def check_costly_calls_wait_for_each_other_and_go_with_their_client(cluster, store):
    """Each call looks at all keys. Another client's call of the same kind passes them, and most of them never run."""
    fill(store, b"v")
    ranged = rpc.RangeRequest(**store.all(), sort_order="DESCEND", sort_target="MOD", limit=1)
    reading = rpc.TxnRequest(success=[{"request_range": ranged}])
    writing = rpc.TxnRequest(success=[{"request_range": ranged}, {"request_put": {"key": b"count"}}])
    for name, request in ("Txn", writing), ("Txn", reading), ("Range", ranged):
        with flood(cluster, f"/etcdserverpb.KV/{name}".encode(), request.SerializeToString(), 3_000) as connection:
            wait_for_headers(connection, 1)
            getattr(store.kv, name)(request, timeout=15)
    true(store.kv.Range(rpc.RangeRequest(key=b"count"), timeout=20).kvs[0].version < 1_000, "they ran without their client")


def check_a_transaction_pays_for_what_it_sorts(_, store):
    """Values that begin alike are slow to compare: this took five seconds."""
    for first in range(0, 750, 50):
        store.put_all([b"%05d" % number for number in range(first, first + 50)], bytes(21_000))
    ranged = rpc.RangeRequest(**store.all(), sort_order="ASCEND", sort_target="VALUE", limit=2)
    equal(len(store.kv.Range(ranged, timeout=20).kvs), 2)
    equal(store.kv.Txn.future(rpc.TxnRequest(success=[{"request_range": ranged}] * 127), timeout=60).details(), "etcdserver: request is too large")


def check_thousands_of_small_calls_that_look_at_much_are_spread_over_turns(cluster, store):
    for first in range(0, 3_875, 125):
        store.put_all([b"%05d" % number for number in range(first, first + 125)], b"v")
    for _ in range(3):
        with flood(cluster, b"/etcdserverpb.Lease/LeaseGrant", rpc.LeaseGrantRequest(TTL=600).SerializeToString(), 1_000) as connection:
            wait_for_headers(connection, 2_000)
    sorting = rpc.RangeRequest(**store.all(), sort_order="DESCEND", sort_target="MOD", limit=1).SerializeToString()
    for path, request in (b"/etcdserverpb.KV/Range", sorting), (b"/swiftwater.v1.Lease/List", b""):
        before = turns(cluster)["+Inf"]
        with flood(cluster, path, request, 2_000) as connection:
            wait_for_headers(connection, 2_000)
        true((spread := turns(cluster)["+Inf"] - before) > 100, f"{path}: {spread} turns")


def check_campaigns_pay_for_their_values_while_they_wait(cluster, store):
    """Seven hundred values that unpack to 1 MiB exceed the limit of what is held for clients."""
    store.elections.Campaign(election_pb2.CampaignRequest(name=b"office", lease=store.grant(600).ID), timeout=20)
    request, waiting = election_pb2.CampaignRequest(name=b"office", lease=store.grant(600).ID, value=bytes(1 << 20)), []
    with contextlib.suppress(grpc.RpcError):
        while len(waiting) < 700 and not any(first.done() for first in waiting[:1]):
            waiting += [store.elections.Campaign.future(request, timeout=120, compression=grpc.Compression.Gzip)]
            store.put(b"pace")
    equal(waiting[0].exception(10).code(), grpc.StatusCode.UNAVAILABLE)


def check_those_who_wait_for_a_lock_over_http_let_it_be_freed(cluster, _):
    with httpx.Client(base_url=f"http://{cluster.endpoints[0]}/v3", timeout=20) as client, contextlib.ExitStack() as stack:
        equal(client.post("/watch", content=b"{}" * 100_000).status_code, 400)
        held = client.post("/lock/lock", json={"name": "bA=="}).json()["key"]
        for _ in range(256):
            waiter = stack.enter_context(socket.create_connection(tuple(cluster.endpoints[0].split(":"))))
            waiter.sendall(b'POST /v3/lock/lock HTTP/1.1\r\nHost: localhost\r\nContent-Length: 15\r\n\r\n{"name":"bA=="}')
        queue = {"key": "bC8=", "range_end": "bDA=", "count_only": True}
        eventually(lambda: client.post("/kv/range", json=queue).json().get("count") == "257", "all wait")
        equal(client.post("/lock/unlock", json={"key": held}).status_code, 200)


class Streams:
    """A raw connection for streams with many messages."""

    def __init__(self, cluster, window=65_535):
        self.connection = socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20)
        self.connection.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, window)) + frame(WINDOW, 0, 0, struct.pack(">I", 1 << 30)))
        self.connection.sendall(frame(SETTINGS, ACK, 0))
        self.frames, self.messages, self.rest = self.connection.makefile("rb"), 0, collections.defaultdict(bytes)

    def close(self):
        self.frames.close()
        self.connection.close()

    def open(self, stream, path):
        self.connection.sendall(frame(HEADERS, 4, stream, request_headers(path, GZIP)) + frame(WINDOW, 0, stream, struct.pack(">I", 1 << 30)))

    def read(self):
        true(head := self.frames.read(9), "the connection was closed")
        return head, self.frames.read(int.from_bytes(head[:3]))

    def ask(self, stream, messages):
        """Sends less than a window, and reads an answer for each message."""
        self.connection.sendall(b"".join(frame(DATA, 0, stream, message) for message in messages))
        self.messages -= len(messages)
        while self.messages < 0:
            head, body = self.read()
            rest = self.rest[head[5:]] + (body if head[3] == DATA else b"")
            while len(rest) >= 5 and len(rest) >= (size := 5 + int.from_bytes(rest[1:5])):
                rest, self.messages = rest[size:], self.messages + 1
            self.rest[head[5:]] = rest


def framed(message, packs=False):
    body = message if isinstance(message, bytes) else message.SerializeToString()
    body = gzip.compress(body) if packs else body
    return struct.pack(">BI", packs, len(body)) + body


def observe(stack, cluster, count, name=b"office"):
    """So many idle observers on one connection."""
    connection = stack.enter_context(socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20))
    request = gzip.compress(election_pb2.LeaderRequest(name=name).SerializeToString())
    calls = [call(2 * n + 1, b"/v3electionpb.Election/Observe", request, GZIP, flag=b"\1") for n in range(count)]
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(calls) + frame(PING, 0, 0, b"all read"))
    heard = b""
    while b"all read" not in heard:
        true(more := connection.recv(65536), "the connection was closed")
        heard = heard[-8:] + more


def idle_turns(cluster):
    before = turns(cluster)["+Inf"]
    time.sleep(0.5)
    return turns(cluster)["+Inf"] - before


def check_cancelled_watches_that_waited_for_room_are_forgotten(cluster, store):
    """An unread Range takes the room of the connection. The keys of 3,000 watches take 390 MB."""
    store.kv.Put(rpc.PutRequest(key=b"m", value=b"v"))
    for number in range(6):
        store.kv.Put(rpc.PutRequest(key=b"0%d" % number, value=bytes(1 << 20)))
    watch = {"key": b"a" * 65_000, "range_end": b"z" * 65_000, "start_revision": 2}
    creations = [framed(rpc.WatchRequest(create_request={**watch, "watch_id": n}), packs=True) for n in range(1, 101)]
    with contextlib.closing(Streams(cluster, window=0)) as streams:
        streams.connection.sendall(call(1, b"/etcdserverpb.KV/Range", rpc.RangeRequest(key=b"0", range_end=b"1").SerializeToString()))
        while streams.read()[0][3] != HEADERS:
            pass
        streams.open(3, WATCH)
        for _ in range(30):
            streams.ask(3, creations)
            store.put(b"pace")
            streams.ask(3, [framed(rpc.WatchRequest(cancel_request={"watch_id": n})) for n in range(1, 101)])
    true(peak_mib(cluster) < 250, f"{peak_mib(cluster)} MiB")


def check_a_connection_with_all_watches_there_may_be_neither_locks_out_nor_delays_another(cluster, store):
    """Its ranges hold no key that changes."""
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 100_000, lambda n: {"key": b"a%d" % n, "range_end": b"b"})
        taken = turns_until_heard(cluster, store, lambda: [store.put_all([b"%d" % number for number in range(125)]) for _ in range(16)])
        true(taken < 1_000, f"{taken} turns for 2,000 changes")


def watch_much(stack, cluster, count, watch):
    """So many watches on one stream, which reads no event."""
    streams = stack.enter_context(contextlib.closing(Streams(cluster)))
    streams.open(1, WATCH)
    for first in range(0, count, 5_000):
        streams.ask(1, [framed(rpc.WatchRequest(create_request=watch(n))) for n in range(first, min(count, first + 5_000))])


def turns_until_heard(cluster, store, changes=lambda: None):
    """From before a new watcher begins until it hears of its key, which changes after `changes`."""
    before = turns(cluster)["+Inf"]
    honest = store.watches.Watch(iter([rpc.WatchRequest(create_request={"key": store.prefix + b"~last"})]), timeout=60)
    equal(next(honest).cancel_reason, "")
    changes()
    store.put(b"~last")
    next(answer for answer in honest if answer.events)
    honest.cancel()
    return turns(cluster)["+Inf"] - before


def check_a_connection_whose_watches_read_much_of_the_past_delays_no_other(cluster, store):
    for _ in range(100):
        store.put_all([b"%d" % number for number in range(125)])
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 10_000, lambda _: {"key": b"nothing", "start_revision": 1})
        true((taken := turns_until_heard(cluster, store)) < 2_000, f"{taken} turns")


def check_watches_that_filter_out_every_change_delay_no_other(cluster, store):
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 30_000, lambda n: {"key": b"\0%d" % n, "range_end": store.prefix + b"}", "filters": ["NOPUT"]})
        began = time.monotonic()
        turns_until_heard(cluster, store, lambda: [store.put_all([b"%d" % number for number in range(125)]) for _ in range(8)])
        true((taken := time.monotonic() - began) < 5, f"{taken} s")


def check_watches_of_future_revisions_cost_a_write_nothing(cluster, store):
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 30_000, lambda n: {"key": b"nothing", "start_revision": 5 + n})
        before = processor_seconds(cluster)
        for _ in range(100):
            store.put(b"k")
            time.sleep(0.01)
        true((taken := processor_seconds(cluster) - before) < 0.4, f"{taken} s of processor time")


def check_many_watches_that_a_large_revision_leaves_behind_are_each_handled_once(cluster, store):
    for first in range(0, 1_000, 125):
        store.put_all([b"%d" % number for number in range(first, first + 125)], bytes(1_000))
    with contextlib.ExitStack() as stack:
        watch_much(stack, cluster, 90_000, lambda _: {**store.all(), "prev_kv": True})
        store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=10)
        store.kv.Put(rpc.PutRequest(key=b"honest"), timeout=10)
    true(peak_mib(cluster) < 500, f"{peak_mib(cluster)} MiB")


def check_a_connection_with_all_long_keys_there_may_be_leaves_another_room_for_one(cluster, store):
    with contextlib.closing(Streams(cluster)) as streams:
        streams.open(1, WATCH)
        streams.ask(1, [framed(rpc.WatchRequest(create_request={"key": b"z" * 32_767}), packs=True)] * 1_024)
        honest = store.watches.Watch(iter([rpc.WatchRequest(create_request={"key": b"k" * 1_000})]), timeout=20)
        next(honest)
        store.kv.Put(rpc.PutRequest(key=b"k" * 1_000), timeout=20)
        next(answer for answer in honest if answer.events)


def check_a_revoke_is_answered_though_its_lease_is_granted_again_at_once(_, store):
    grant = rpc.LeaseGrantRequest(ID=7, TTL=600)
    for _ in range(50):
        with contextlib.suppress(grpc.RpcError):
            store.leases.LeaseGrant(grant, timeout=5)
        revoke = store.leases.LeaseRevoke.future(rpc.LeaseRevokeRequest(ID=7), timeout=5)
        store.leases.LeaseGrant.future(grant, timeout=5).exception()
        revoke.result()


def check_member_adds_open_few_connections_at_a_time(cluster, store):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        request = rpc.MemberAddRequest(peerURLs=[f"http://127.0.0.1:{silent.getsockname()[1]}"]).SerializeToString()
        add = store.channel.unary_unary("/etcdserverpb.Cluster/MemberAdd")
        codes = [one.code() for one in [add.future(request, timeout=20) for _ in range(300)]]
    true(grpc.StatusCode.RESOURCE_EXHAUSTED in codes, f"only {set(codes)}")


def check_long_names_and_runs_of_combining_marks_are_refused_at_once(cluster, store):
    """Swift compares such a run in quadratic time."""
    marks = "a" + "\u0301\u0316" * 100_000
    name = rpc.AuthenticateRequest(name=marks).SerializeToString()
    address = rpc.AuthenticateRequest(name="n9", password="a" * 4_000_000 + ":1").SerializeToString()
    for method, request in [("RemoveServer", name), ("TransferLeadership", name), ("AddServer", address)]:
        equal(store.channel.unary_unary(f"/swiftwater.v1.Cluster/{method}").future(request, timeout=5).code(), grpc.StatusCode.INVALID_ARGUMENT)
    for body in [{marks: 1}, {"key": "k", "consistency": marks}]:
        for escapes in (False, True):
            answer = httpx.post(f"http://{cluster.endpoints[0]}/v1/kv/get", content=json.dumps(body, ensure_ascii=escapes), timeout=5)
            true(answer.status_code == 400 and "combining marks" in answer.text, answer.text[:200])
    for header in ("Connection", "Origin", "Cookie"):
        answer = httpx.get(f"http://{cluster.endpoints[0]}/version", headers={header: marks[:7_000].encode()}, timeout=5)
        true(answer.status_code == 400 and "ASCII" in answer.text, answer.text[:200])


def check_idle_observers_keep_nobody_from_resigning_locking_or_watching(cluster, store):
    leader = store.elections.Campaign(election_pb2.CampaignRequest(name=b"mine", lease=store.grant(600).ID), timeout=20).leader
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            observe(stack, cluster, 3_500)
        store.elections.Resign(election_pb2.ResignRequest(leader=leader), timeout=20)
        store.locks.Lock(lock_pb2.LockRequest(name=b"free"), timeout=20)
        with httpx.stream("GET", f"http://{cluster.endpoints[0]}/v1/kv/watch?key=a", timeout=20) as answer:
            equal(answer.status_code, 200)


def check_observers_whose_names_find_no_room_do_not_try_again_and_again(cluster, _):
    with contextlib.ExitStack() as stack:
        observe(stack, cluster, 1_000, name=b"e" * 60_000)
        eventually(lambda: idle_turns(cluster) < 100, "the member comes to rest")


def check_a_reflection_request_is_answered_once_however_often_it_repeats_its_question(cluster, _):
    with contextlib.closing(Streams(cluster)) as streams:
        streams.open(1, b"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo")
        before = processor_seconds(cluster)
        for _ in range(10):
            streams.ask(1, [framed(b"\x3a\0" * 2_048, packs=True)] * 20)
        true((taken := processor_seconds(cluster) - before) < 0.3, f"{taken} s of processor time")


def check_small_compressed_messages_that_are_much_work_are_spread_over_turns(cluster, _):
    """Each of 170 bytes takes some milliseconds to decode."""
    with contextlib.closing(Streams(cluster)) as streams:
        streams.open(1, WATCH)
        streams.ask(1, [framed(rpc.WatchRequest(create_request={"key": b"a"}), packs=True)])
        before = turns(cluster)["+Inf"]
        streams.ask(1, [framed(b"\x0a\0" * 67_000, packs=True)] * 240)
        true((spread := turns(cluster)["+Inf"] - before) > 60, f"{spread} turns")


def check_one_connection_cannot_take_all_health_watches(cluster, store):
    path = "/grpc.health.v1.Health/Watch"
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(2 * n + 1, path.encode(), b"") for n in range(2_000)))
        wait_for_headers(connection, 2_000)
        equal(next(store.channel.unary_stream(path)(b"", timeout=20)), b"\x08\x01")


def check_backups_that_nobody_reads_give_way_to_another(cluster, store):
    overwrite(store, 8)

    def backup():
        try:
            return sum(len(piece.blob) for piece in store.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=20))
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            return 0
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(n, b"/etcdserverpb.Maintenance/Snapshot", b"") for n in (1, 3)))
        wait_for_headers(connection, 2)
        equal(backup(), 0)
        eventually(lambda: backup() > 8 << 20, "the third backup is served", 30)


def check_a_follow_of_too_many_changes_is_refused_whole(_, store):
    def follow(count):
        changes = (field(2, b"%d" % n) + field(3, field(1, b"v")) + field(4, 2 + n) + field(5, 2 + n) + field(6, 1) for n in range(count))
        request = field(1, 1) + b"".join(field(2, change) for change in changes) + field(5, 1)
        code = store.channel.unary_unary("/swiftwater.v1.Mirror/Follow").future(request, timeout=20).code()
        return code, store.kv.Range(rpc.RangeRequest(key=b"0"), timeout=20).header.revision
    equal(follow(55_001), (grpc.StatusCode.INVALID_ARGUMENT, 1))
    equal(follow(15_000), (grpc.StatusCode.OK, 15_001))


def check_many_large_follows_are_all_answered_and_their_deletions_count(_, store):
    changes = field(2, field(1, 1) + field(2, b"none") + field(4, 2)) * 55_000
    stub = store.channel.unary_unary("/swiftwater.v1.Mirror/Follow")
    calls = [stub.future(field(1, 1) + changes + field(5, 1), timeout=60, compression=grpc.Compression.Gzip) for _ in range(20)]
    equal({call.code() for call in calls}, {grpc.StatusCode.OK})
    equal(stub.future(field(1, 1) + changes * 2, timeout=60).code(), grpc.StatusCode.INVALID_ARGUMENT)


def check_a_list_of_many_items_is_cheap_to_read_as_json(cluster, store):
    """Ten reads of this list took 1.5 s."""
    items = ["\"\\\n\x01\x7f\u00e9\U0001f30a"] + [""] * 700_000
    store.channel.unary_unary("/swiftwater.v1.KV/Set")(field(1, b"list") + field(2, field(2, b"".join(field(1, item.encode()) for item in items))), timeout=20)
    before = processor_seconds(cluster)
    answer = store.kv.Txn(rpc.TxnRequest(success=[{"request_range": {"key": b"list"}}] * 10), timeout=60)
    true((taken := processor_seconds(cluster) - before) < 0.6, f"{taken} s of processor time")
    equal(json.loads(answer.responses[9].response_range.kvs[0].value), items)


def check_unread_request_logs_do_not_fill_the_member(cluster, store):
    store.put(b"large", bytes(1_400_000))
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(2 * n + 1, b"/swiftwater.v1.Cluster/RequestLog", b"") for n in range(500)))
        wait_for_headers(connection, 1)
        # Connections take turns, so this one is served after a slice or two.
        for _ in range(100):
            true(sum(map(len, store.channel.unary_stream("/swiftwater.v1.Cluster/RequestLog")(b"", timeout=20))) > 1_400_000, "a short log")
    true(peak_mib(cluster) < 200, f"{peak_mib(cluster)} MiB")


def check_the_name_of_a_lock_is_bounded(_, store):
    store.locks.Lock(lock_pb2.LockRequest(name=b"n" * 1_024), timeout=20)
    true("at most 1024 bytes" in store.locks.Lock.future(lock_pb2.LockRequest(name=b"n" * 1_025), timeout=20).details(), "it is refused")


def append_item(store, key, item):
    store.channel.unary_unary("/swiftwater.v1.KV/Append")(field(1, key) + field(3, item), timeout=20)


def check_a_list_is_no_leader_of_an_election(_, store):
    append_item(store, b"office/1", b"item")
    true("holds a list" in store.elections.Leader.future(election_pb2.LeaderRequest(name=b"office"), timeout=20).details(), "it is refused")


def check_large_events_are_encoded_as_their_client_reads(cluster, store):
    """The ten lists are 60 MB as JSON. Forty streams watch their deletion, and none is read."""
    for number in range(10):
        append_item(store, b"l%d" % number, b"\1" * 1_000_000)
    watch = rpc.WatchRequest(create_request={"key": b"l", "range_end": b"m", "prev_kv": True})
    with flood(cluster, WATCH, watch.SerializeToString(), 40) as connection:
        wait_for_headers(connection, 40)
        store.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"l", range_end=b"m"), timeout=20)
        eventually(lambda: idle_turns(cluster) < 50, "the member rests", 30)
    true(peak_mib(cluster) < 300, f"{peak_mib(cluster)} MiB")


def check_repeats_of_a_lock_that_are_given_up_do_not_each_look_at_its_queue(cluster, store):
    lease = store.leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=3_600), timeout=20).ID
    request = lock_pb2.LockRequest(name=store.prefix.rstrip(b"/"), lease=lease)
    store.locks.Lock(request, timeout=20)
    fill(store, b"v")
    before = store.put(b"before")
    with flood(cluster, b"/v3lockpb.Lock/Lock", request.SerializeToString(), 1_000):
        eventually(lambda: store.kv.Range(rpc.RangeRequest(key=b"a"), timeout=20).header.revision == before + 1_000, "all have entered", 20)
    began = processor_seconds(cluster)
    eventually(lambda: idle_turns(cluster) < 50, "the member rests", 60)
    true((spent := processor_seconds(cluster) - began) < 1.5, f"{spent:.1f} s")


def check_waiters_that_have_gone_leave_their_locks_before_the_member_stops(cluster, store):
    """All are repeats, whose leaving compares a range. Each lock has a holder and ten waiters."""
    count = 3_000
    for granted in [store.leases.LeaseGrant.future(rpc.LeaseGrantRequest(ID=1 + number, TTL=3_600), timeout=20) for number in range(count)]:
        granted.result()
    name = lambda number: store.prefix + b"%d" % (number // 10)  # noqa: E731
    keys = [{"key": name(number) + b"/holder"} for number in range(0, count, 10)]
    keys += [{"key": name(number) + b"/%x" % (1 + number), "lease": 1 + number} for number in range(count)]
    for first in range(0, len(keys), 100):
        before = store.kv.Txn(rpc.TxnRequest(success=[{"request_put": key} for key in keys[first:first + 100]]), timeout=20).header.revision
    left = lambda: store.kv.Range(rpc.RangeRequest(**store.all(), count_only=True), timeout=20, wait_for_ready=True)  # noqa: E731
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(
            call(2 * number + 1, b"/v3lockpb.Lock/Lock", field(1, name(number)) + field(2, 1 + number)) for number in range(count)))
        eventually(lambda: left().header.revision == before + count and idle_turns(cluster) < 50, "all wait", 30)
    cluster.processes[0].terminate()
    cluster.processes[0].wait(30)
    cluster.restart(0)
    wait_until_ready(cluster.endpoints[0])
    equal(left().count, count // 10)


def check_a_lock_does_not_wait_behind_observers_of_a_long_queue(cluster, store):
    fill(store, b"v")
    name = field(1, store.prefix.rstrip(b"/"))
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            connection = stack.enter_context(socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20))
            connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + b"".join(call(n, b"/v3electionpb.Election/Observe", name) for n in range(1, 20, 2)))
        eventually(lambda: select.select([connection], [], [], 0)[0], "the last connection is read")
        before = processor_seconds(cluster)
        store.locks.Lock(lock_pb2.LockRequest(name=b"other"), timeout=60)
        spent = processor_seconds(cluster) - before
        true(spent < 0.5, f"the member worked for {spent:.1f} s before it answered")


def check_a_call_is_not_ended_at_its_deadline_by_the_members_clock(cluster, store):
    """A member whose clock runs fast would end it early. At DEADLINE_EXCEEDED etcd's Go client would then repeat a write."""
    store.locks.Lock(lock_pb2.LockRequest(name=b"held"), timeout=20)
    with socket.create_connection(tuple(cluster.endpoints[0].split(":")), 20) as connection:
        began = time.monotonic()
        connection.sendall(PREFACE + frame(SETTINGS, 0, 0) + call(1, b"/v3lockpb.Lock/Lock", field(1, b"held"), (b"grpc-timeout", b"2S")))
        trailers = wait_for_headers(connection, 1)
        true(time.monotonic() - began > 2.4, "it has a quarter more")
        equal(decoded(trailers)["grpc-message"], "etcdserver: request timed out")


def main():
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        # A new member each time: checks measure its peak memory.
        with Cluster(sys.argv[1], members=1) as cluster:
            wait_until_ready(cluster.endpoints[0])
            runner.check(title, check, cluster, Store(cluster.endpoints[0]))
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
