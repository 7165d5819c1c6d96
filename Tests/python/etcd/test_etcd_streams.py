"""Watches and other long-lived streams in ordinary use: beside lists, through restarts and outages, and across large revisions.

KEYS sets the size of the large revision, and MEMBERS that of its cluster.
"""

import contextlib
import json
import os
import queue
import re
from itertools import islice

import grpc
import httpx
import pytest
from etcd import election_pb2, lock_pb2
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from etcd_services import SECONDS, Store, Watches
from etcd_stores import ETCDCTL, PATIENT
from expect import equal, eventually, true
from google.protobuf import json_format
from http2 import DATA, HEADERS, WATCH, WINDOW, Streams, call, frame, framed, request_headers
from process_memory import peak_mib
from raw_protobuf import field
from swiftwater.v1 import kv_pb2, kv_pb2_grpc

pytestmark = [pytest.mark.suite(seconds=60, io_threads=2), pytest.mark.cluster(members=1)]
KEYS = int(os.environ.get("KEYS", "50000"))
NEEDS_LEADER = [("hasleader", "true")]
NO_LEADER = (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")


@pytest.fixture
def store(request):
    """A client of the first member of the test's own cluster, or else of the shared one."""
    store = Store(request.getfixturevalue("cluster" if "cluster" in request.fixturenames else "shared")[0].endpoint)
    with store.channel:
        yield store


def metrics(member):
    return httpx.get(f"http://{member.endpoint}/metrics", timeout=SECONDS).text


@contextlib.contextmanager
def go_watcher(cluster, store):
    """etcdctl watches one key at this member. It must see a write from before the block and one from after it."""
    first = store.put(b"k", b"before")
    command = [ETCDCTL, "--endpoints", cluster.endpoints[0], *PATIENT, "watch", f"--rev={first}", f"{store.prefix.decode()}k"]
    output = cluster.spawn("etcdctl", *command).log
    eventually(lambda: "before" in output(), "etcdctl watches")
    yield
    cluster[0].wait_until_ready()
    store.kv.Put(rpc.PutRequest(key=store.prefix + b"k", value=b"after"), timeout=SECONDS, wait_for_ready=True)
    eventually(lambda: "after" in output() or "Error" in output(), "etcdctl sees the second write", SECONDS)
    true(output().count("before") == output().count("after") == 1, output())


def json_watch(cluster, store, headers=None, **options):
    body = json_format.MessageToJson(rpc.WatchRequest(create_request={**store.all(), **options}))
    return httpx.stream("POST", f"http://{cluster.endpoints[0]}/v3/watch", content=body, headers=headers, timeout=120)


def read_until(streams, stream, text):
    seen = b""
    while text not in seen:
        head, body = streams.read()
        if head[3] == DATA and int.from_bytes(head[5:]) == stream:
            seen += body


def ask_unary(streams, stream, path, request):
    streams.connection.sendall(call(stream, path, request) + frame(WINDOW, 0, stream, (1 << 30).to_bytes(4)))


def test_events_and_small_reads_overtake_unread_lists(shared, store):
    with contextlib.closing(Streams(shared[0], window=0)) as streams:
        for number in range(6):
            store.put(b"list/%d" % number, bytes(1 << 20))
        key = store.prefix + b"k"
        streams.connection.sendall(call(1, b"/etcdserverpb.KV/Range", rpc.RangeRequest(**store.all(b"list/")).SerializeToString()))
        while streams.read()[0][3] != HEADERS:
            pass
        streams.open(3, WATCH)
        streams.ask(3, [framed(rpc.WatchRequest(create_request={"key": key}))])
        revision = store.put(b"k", bytes(50_000) + b"first")
        read_until(streams, 3, b"first")
        for stream, path in (5, b"/etcdserverpb.KV/Range"), (7, b"/swiftwater.v1.KV/Get"):
            ask_unary(streams, stream, path, field(1, key))
            read_until(streams, stream, b"first")
        ask_unary(streams, 9, b"/swiftwater.v1.KV/Watch", field(1, key) + field(4, revision))
        read_until(streams, 9, b"first")
        store.put(b"k", b"second")
        read_until(streams, 9, b"second")


def test_unread_watches_do_not_block_their_connection(shared, store):
    with contextlib.closing(Streams(shared[0], window=100)) as streams:
        for stream in range(1, 13, 2):
            streams.connection.sendall(frame(HEADERS, 4, stream, request_headers(WATCH)))
            streams.ask(stream, [framed(rpc.WatchRequest(create_request={"key": store.prefix + b"unread"}))])
        streams.open(13, WATCH)
        streams.ask(13, [framed(rpc.WatchRequest(create_request={"key": store.prefix + b"read"}))])
        store.put(b"unread", bytes(1 << 20))
        store.put(b"read", bytes(1 << 20) + b"last")
        read_until(streams, 13, b"last")


def test_a_half_closed_stream_ends_with_its_last_watch(store):
    create, cancel = rpc.WatchRequest(create_request=store.all()), rpc.WatchRequest(cancel_request={})
    equal([answer.canceled for answer in store.watches.Watch(iter([create, cancel]), timeout=SECONDS)], [False, True])
    stream = store.watches.Watch(iter([create]), timeout=SECONDS)
    next(stream)
    equal(store.put(b"k"), next(stream).events[0].kv.mod_revision)


def test_one_connection_holds_thousands_of_watch_streams(store):
    watch, request = store.channel.unary_stream(WATCH.decode()), field(1, field(1, store.prefix + b"k"))
    streams = []
    for _ in range(4_500):
        streams.append(watch(request, timeout=240))
        next(streams[-1])
    store.put(b"k", b"changed")
    true(all(b"changed" in next(stream) for stream in streams), "a stream missed the write")


def test_a_watch_outlives_its_token_but_not_its_user(cluster, store):
    def etcdctl(command, text=None):
        cluster.run(ETCDCTL, "--endpoints", cluster.endpoints[0], *PATIENT, *command.split(), input=text, status=0)

    def sign_in(name):
        return [("token", stubs.AuthStub(store.channel).Authenticate(rpc.AuthenticateRequest(name=name, password="pw")).token)]

    for name in "root", "ann":
        etcdctl(f"user add {name}:pw")
        etcdctl(f"user grant-role {name} root")
    etcdctl("auth enable")
    root = sign_in("root")
    with Watches(store, sign_in("ann")).create(key=b"k") as watches:
        watches.next()
        etcdctl("--user root:pw user passwd ann --interactive=false", text="pw\n")
        store.kv.Put(rpc.PutRequest(key=b"k"), metadata=root)
        equal(len(watches.next().events), 1)
        etcdctl("--user root:pw user delete ann")
        store.kv.Put(rpc.PutRequest(key=b"k"), metadata=root)
        true(watches.next().canceled, "the watch of a deleted user goes on")


def test_a_quiet_watch_survives_a_restart_after_compaction(cluster, store):
    with go_watcher(cluster, store):
        native = kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(key=b"quiet"), timeout=SECONDS)
        told = [next(native).revision]
        revisions = [store.put(b"other") for _ in range(10)]
        store.kv.Compact(rpc.CompactionRequest(revision=revisions[-2]))
        cluster[0].stop()
        with contextlib.suppress(grpc.RpcError):
            told.extend(message.revision for message in native)
        equal(told[-1], revisions[-1])
        cluster[0].start()


@pytest.mark.cluster(members=3)
def test_a_watch_that_requires_a_leader_survives_a_power_loss(cluster, store):
    with go_watcher(cluster, store):
        cluster.kill()
        cluster[0].start()
        refused = re.compile(r'grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Watch".*} [1-9]')
        eventually(lambda: refused.search(metrics(cluster[0])), "etcdctl asks the member that has no leader", pause=0.1,
                   ignoring=httpx.TransportError)
        cluster[1].start()


@pytest.mark.cluster(failover=True)
def test_a_stream_that_needs_a_leader_ends_without_one(cluster):
    store = Store(cluster[0].endpoint)
    with Watches(store, [("hasleader", "true")]).create(key=b"a") as needing, Watches(store).create(key=b"a") as patient:
        needing.next(), patient.next()
        for member in cluster.members[1:]:
            member.kill()
        try:
            raise AssertionError(f"it hears {needing.next()}")
        except grpc.RpcError as error:
            equal((error.code(), error.details()), (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader"))
        equal(patient.stream.is_active(), True)
        cluster.start()
        revision = store.kv.Put(rpc.PutRequest(key=b"a"), timeout=SECONDS).header.revision
        equal(patient.next().events[0].kv.mod_revision, revision)



@pytest.mark.cluster(failover=True)
def test_without_a_quorum_only_streams_that_require_a_leader_end(cluster, store):
    with json_watch(cluster, store, {"Grpc-Metadata-Hasleader": "true"}) as over_http:
        held = store.locks.Lock(lock_pb2.LockRequest(name=store.prefix + b"lock")).key
        waiter = store.locks.Lock.future(lock_pb2.LockRequest(name=store.prefix + b"lock"), timeout=3 * SECONDS)
        silence, options = queue.SimpleQueue(), {"metadata": NEEDS_LEADER, "timeout": SECONDS}
        streams = [
            store.watches.Watch(iter([rpc.WatchRequest(create_request={"key": b"k"})]), **options),
            store.watches.Watch(iter(silence.get, None), **options),
            store.leases.LeaseKeepAlive(iter(silence.get, None), **options),
            store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), **options),
        ]
        next(streams[0])
        eventually(lambda: len(store.keys(b"lock/")) == 2, "the second call waits")
        native = kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(key=b"k"), timeout=SECONDS)
        next(native)
        for number in 1, 2:
            cluster[number].kill()
        equal([(stream.code(), stream.details()) for stream in streams], [NO_LEADER] * 4)
        true(NO_LEADER[1] in list(over_http.iter_lines())[-1], "the JSON watch names no reason")
        equal(store.watches.Watch(iter([]), **options).details(), NO_LEADER[1])
        # The replica ends its own watches after ten seconds without a leader, and a read then fails after three more.
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            list(native)
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            store.keys()
        cluster[1].start()
        cluster[0].wait_until_ready()
        store.locks.Unlock(lock_pb2.UnlockRequest(key=held), timeout=SECONDS)
        true(waiter.result().key.startswith(store.prefix + b"lock/"), "the waiter has no key")


@pytest.mark.cluster(members=1, flags=["--watch-progress-interval", "100ms"])
def test_progress_comes_at_its_interval_to_started_watches_that_ask(cluster, store):
    with Watches(store) as watches:
        revision = store.put(b"k")
        watches.create(key=b"a").create(key=b"a", progress_notify=True, start_revision=revision + 9).create(key=b"a", progress_notify=True)
        equal([watches.next().created for _ in range(3)], [True] * 3)
        watches.progress()
        equal({(answer.watch_id, answer.header.revision) for answer in [watches.next() for _ in range(8)]}, {(2, revision)})


def test_a_negative_start_revision_is_refused(store):
    with Watches(store).create(key=b"a", start_revision=-1) as watches:
        answer = watches.next()
        equal((answer.watch_id, answer.canceled), (-1, True))
        equal(answer.cancel_reason, "etcdserver: mvcc: required revision has been compacted")


def test_an_observer_sees_every_proclaimed_value(store):
    leader = store.elections.Campaign(election_pb2.CampaignRequest(name=b"office")).leader
    observed = store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), timeout=SECONDS)
    next(observed)
    proclaims = [store.elections.Proclaim.future(election_pb2.ProclaimRequest(leader=leader, value=b"%d" % n)) for n in range(100)]
    for revision in sorted(one.result().header.revision for one in proclaims):
        equal(next(observed).kv.mod_revision, revision)


def test_any_authority_is_served(shared):
    endpoint = shared.endpoints[0]
    for authority in f"#initially=[{endpoint}]", f"http://{endpoint}/", f"{endpoint}, {endpoint}":
        with grpc.insecure_channel(endpoint, [("grpc.default_authority", authority)]) as channel:
            equal(stubs.KVStub(channel).Range(rpc.RangeRequest(key=b"k"), timeout=SECONDS).count, 0)


def keys_of_one_response(watches, previous):
    """Joins fragments, as etcd's Go client does."""
    answers = [watches.next()]
    while answers[-1].fragment:
        answers.append(watches.next())
    equal({event.prev_kv.value for answer in answers for event in answer.events}, {previous})
    return [event.kv.key for answer in answers for event in answer.events], len(answers) > 1


@pytest.mark.cluster(members=int(os.environ.get("MEMBERS", "1")))
def test_every_api_follows_a_large_deletion_that_is_compacted_at_once(cluster, store):
    with contextlib.ExitStack() as stack:
        value, names, endpoint = b"v" * 100, [b"%07d" % number for number in range(KEYS)], cluster.endpoints[0]
        for first in range(0, KEYS, 125):
            store.put_all(names[first:first + 125], value)
        keys, last = [store.prefix + name for name in names], store.put(names[0], value)
        forms = [{"fragment": fragment, "prev_kv": previous} for fragment in (False, True) for previous in (False, True)]
        streams = [stack.enter_context(Watches(store)).create(**store.all(), **form) for form in forms]
        single = stack.enter_context(Watches(store)).create(key=keys[KEYS // 2])
        native = kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(prefix=store.prefix), timeout=300)
        lines = stack.enter_context(json_watch(cluster, store)).iter_lines()
        url = f"http://{endpoint}/v1/kv/watch?prefix={store.prefix.decode()}"
        sent = stack.enter_context(httpx.stream("GET", url, timeout=120)).iter_lines()
        events = (json.loads(line[5:]) for line in sent if line.startswith("data:"))
        command = [cluster.binaries / "swiftwater", "--endpoints", endpoint, "watch", store.prefix.decode(), "--from", str(last)]
        output = cluster.spawn("watch", *command).log
        for opened in *(one.stream for one in [*streams, single]), native, lines, events:
            next(opened)
        eventually(output, "the command line watches")

        deleted = store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=120).header
        peak = peak_mib(cluster[0])
        store.kv.Compact(rpc.CompactionRequest(revision=store.put(b"after")), timeout=120)
        for watches, form in zip(streams, forms, strict=True):
            equal(keys_of_one_response(watches, value if form["prev_kv"] else b""), (keys, form["fragment"]))
            after = watches.next()
            equal([event.kv.mod_revision for event in after.events], [deleted.revision + 1])
        equal(keys_of_one_response(single, b""), ([keys[KEYS // 2]], False))
        result = json.loads(next(lines))["result"]
        equal((list(result), len(result["events"])), (["header", "events"], KEYS))
        equal(len(json.loads(next(lines))["result"]["events"]), 1)
        keys.append(store.prefix + b"after")
        equal(list(islice((change.key for message in native for change in message.changes), KEYS + 1)), keys)
        equal(list(islice((change["key"].encode() for event in events for change in event["changes"]), KEYS + 1)), keys)
        eventually(lambda: output().count("\n") == KEYS + 2, "the command line prints every change", 60)
        print(f"      {after.header.raft_term - deleted.raft_term} elections; watchers added {peak_mib(cluster[0]) - peak} MiB to the peak")


def test_an_unread_compacted_revision_gives_way_to_new_writes(cluster, store):
    def fill():
        return [store.put(b"%d" % number, bytes(1 << 20)) for number in range(40)][-1]

    fill()
    with Watches(store).create(**store.all(), prev_kv=True, fragment=True) as watches:
        watches.next()
        store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()))
        store.kv.Compact(rpc.CompactionRequest(revision=fill()))
        eventually(lambda: "\netcd_debugging_mvcc_watcher_total 0\n" in metrics(cluster[0]), "the member ends the watch", pause=0.1)
        with contextlib.suppress(grpc.RpcError):
            while True:
                true(watches.next().fragment, "the member kept the whole revision")
        equal(watches.stream.code(), grpc.StatusCode.UNAVAILABLE)
