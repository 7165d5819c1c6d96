"""Watches and other long-lived streams in ordinary use: beside lists, through restarts and outages, and across large revisions.

    etcd_streams.py BINARIES [WORD]      only the checks whose title has WORD

KEYS sets the size of the large revision, and MEMBERS that of its cluster.
"""

import contextlib
import json
import os
import queue
import signal
import subprocess
import sys
import time
from itertools import islice

import grpc
import httpx
from google.protobuf import json_format

from raw_protobuf import field
from cluster import Cluster, generate_stubs
from etcd_hostile import WATCH, Streams, framed, peak_mib
from etcd_services import SECONDS, Store, Watches, election_pb2, lock_pb2, rpc, stubs
from etcd_stores import ETCDCTL, PATIENT, wait_until_ready
from expect import equal, eventually, true
from hostile import call
from http2 import DATA, HEADERS, WINDOW, frame, request_headers
from runner import Runner, checks_of

native_stubs = generate_stubs()
from swiftwater.v1 import kv_pb2, kv_pb2_grpc  # noqa: E402

KEYS = int(os.environ.get("KEYS", "50000"))
NEEDS_LEADER = [("hasleader", "true")]
NO_LEADER = (grpc.StatusCode.UNAVAILABLE, "etcdserver: no leader")


class Members(Cluster):
    def __init__(self, count, flags):
        self.flags = flags
        super().__init__(sys.argv[1], count)

    def arguments(self, i):
        return [*super().arguments(i), *self.flags]

    def end(self, i, how=signal.SIGKILL):
        self.processes[i].send_signal(how)
        self.processes[i].wait(SECONDS)


@contextlib.contextmanager
def running(count=1, *flags):
    """A new cluster, and a client of its first member."""
    with Members(count, flags) as cluster:
        for endpoint in cluster.endpoints:
            wait_until_ready(endpoint)
        yield cluster, Store(cluster.endpoints[0])


@contextlib.contextmanager
def printing(cluster, *command):
    """Runs a command in the background. Yields a function that returns its output so far."""
    path = cluster.directory / "output"
    with path.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            yield path.read_text
        finally:
            process.kill()


@contextlib.contextmanager
def go_watcher(cluster, store):
    """etcdctl watches one key at this member. It must see a write from before the block and one from after it."""
    first = store.put(b"k", b"before")
    command = [ETCDCTL, "--endpoints", cluster.endpoints[0], "watch", f"--rev={first}", store.prefix + b"k"]
    with printing(cluster, *command) as output:
        eventually(lambda: "before" in output(), "etcdctl watches")
        yield
        wait_until_ready(cluster.endpoints[0])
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


def check_events_and_small_reads_overtake_unread_lists():
    with running() as (cluster, store), contextlib.closing(Streams(cluster, window=0)) as streams:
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


def check_unread_watches_do_not_block_their_connection():
    with running() as (cluster, store), contextlib.closing(Streams(cluster, window=100)) as streams:
        for stream in range(1, 13, 2):
            streams.connection.sendall(frame(HEADERS, 4, stream, request_headers(WATCH)))
            streams.ask(stream, [framed(rpc.WatchRequest(create_request={"key": store.prefix + b"unread"}))])
        streams.open(13, WATCH)
        streams.ask(13, [framed(rpc.WatchRequest(create_request={"key": store.prefix + b"read"}))])
        store.put(b"unread", bytes(1 << 20))
        store.put(b"read", bytes(1 << 20) + b"last")
        read_until(streams, 13, b"last")


def check_a_half_closed_stream_ends_with_its_last_watch():
    with running() as (_, store):
        create, cancel = rpc.WatchRequest(create_request=store.all()), rpc.WatchRequest(cancel_request={})
        equal([answer.canceled for answer in store.watches.Watch(iter([create, cancel]), timeout=SECONDS)], [False, True])
        stream = store.watches.Watch(iter([create]), timeout=SECONDS)
        next(stream)
        equal(store.put(b"k"), next(stream).events[0].kv.mod_revision)


def check_one_connection_holds_thousands_of_watch_streams():
    with running() as (_, store):
        watch, request = store.channel.unary_stream(WATCH.decode()), field(1, field(1, store.prefix + b"k"))
        streams = []
        for _ in range(4_500):
            streams.append(watch(request, timeout=60))
            next(streams[-1])
        store.put(b"k", b"changed")
        true(all(b"changed" in next(stream) for stream in streams), "a stream missed the write")


def check_a_watch_outlives_a_password_change_but_not_its_user():
    with running() as (cluster, store):
        def etcdctl(command, text=None):
            subprocess.run([ETCDCTL, "--endpoints", cluster.endpoints[0], *PATIENT, *command.split()],
                           input=text, check=True, capture_output=True)

        def sign_in(name):
            return [("token", stubs.AuthStub(store.channel).Authenticate(rpc.AuthenticateRequest(name=name, password="pw")).token)]

        for name in "root", "ann":
            etcdctl(f"user add {name}:pw")
            etcdctl(f"user grant-role {name} root")
        etcdctl("auth enable")
        root = sign_in("root")
        with Watches(store, sign_in("ann")).create(key=b"k") as watches:
            watches.next()
            etcdctl("--user root:pw user passwd ann --interactive=false", text=b"pw\n")
            store.kv.Put(rpc.PutRequest(key=b"k"), metadata=root)
            equal(len(watches.next().events), 1)
            etcdctl("--user root:pw user delete ann")
            store.kv.Put(rpc.PutRequest(key=b"k"), metadata=root)
            true(watches.next().canceled, "the watch of a deleted user goes on")


def check_a_quiet_watch_survives_a_restart_after_compaction():
    with running() as (cluster, store), go_watcher(cluster, store):
        native = kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(key=b"quiet"), timeout=SECONDS)
        told = [next(native).revision]
        revisions = [store.put(b"other") for _ in range(10)]
        store.kv.Compact(rpc.CompactionRequest(revision=revisions[-2]))
        cluster.end(0, signal.SIGTERM)
        with contextlib.suppress(grpc.RpcError):
            told.extend(message.revision for message in native)
        equal(told[-1], revisions[-1])
        cluster.restart(0)


def check_a_watch_that_requires_a_leader_survives_a_power_loss():
    with running(3) as (cluster, store), go_watcher(cluster, store):
        for number in range(3):
            cluster.end(number)
        cluster.restart(0)
        time.sleep(2)
        cluster.restart(1)


def check_without_a_quorum_only_streams_that_require_a_leader_end():
    with running(3) as (cluster, store), json_watch(cluster, store, {"Grpc-Metadata-Hasleader": "true"}) as over_http:
        held = store.locks.Lock(lock_pb2.LockRequest(name=b"lock")).key
        waiter = store.locks.Lock.future(lock_pb2.LockRequest(name=b"lock"), timeout=60)
        silence, options = queue.SimpleQueue(), {"metadata": NEEDS_LEADER, "timeout": SECONDS}
        streams = [
            store.watches.Watch(iter([rpc.WatchRequest(create_request={"key": b"k"})]), **options),
            store.watches.Watch(iter(silence.get, None), **options),
            store.leases.LeaseKeepAlive(iter(silence.get, None), **options),
            store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), **options),
        ]
        next(streams[0])
        time.sleep(0.5)
        began = time.monotonic()
        for number in 1, 2:
            cluster.end(number)
        equal([(stream.code(), stream.details()) for stream in streams], [NO_LEADER] * 4)
        print(f"      they ended after {time.monotonic() - began:.1f} s")
        true(NO_LEADER[1] in list(over_http.iter_lines())[-1], "the JSON watch names no reason")
        equal(store.watches.Watch(iter([]), **options).details(), NO_LEADER[1])
        # The replica ends its own watches after ten seconds without a leader, and a read then fails after three more.
        time.sleep(max(0, began + 14 - time.monotonic()))
        cluster.restart(1)
        wait_until_ready(cluster.endpoints[0])
        store.locks.Unlock(lock_pb2.UnlockRequest(key=held), timeout=SECONDS)
        true(waiter.result().key.startswith(b"lock/"), "the waiter has no key")


def check_progress_comes_at_its_interval_to_started_watches_that_ask():
    with running(1, "--watch-progress-interval", "100ms") as (_, store), Watches(store) as watches:
        revision = store.put(b"k")
        watches.create(key=b"a").create(key=b"a", progress_notify=True, start_revision=revision + 9).create(key=b"a", progress_notify=True)
        equal([watches.next().created for _ in range(3)], [True] * 3)
        watches.progress()
        equal({(answer.watch_id, answer.header.revision) for answer in [watches.next() for _ in range(8)]}, {(2, revision)})


def check_a_negative_start_revision_is_refused():
    with running() as (_, store), Watches(store).create(key=b"a", start_revision=-1) as watches:
        answer = watches.next()
        equal((answer.watch_id, answer.canceled), (-1, True))
        equal(answer.cancel_reason, "etcdserver: mvcc: required revision has been compacted")


def check_an_observer_sees_every_proclaimed_value():
    with running() as (_, store):
        leader = store.elections.Campaign(election_pb2.CampaignRequest(name=b"office")).leader
        observed = store.elections.Observe(election_pb2.LeaderRequest(name=b"office"), timeout=SECONDS)
        next(observed)
        proclaims = [store.elections.Proclaim.future(election_pb2.ProclaimRequest(leader=leader, value=b"%d" % n)) for n in range(100)]
        for revision in sorted(one.result().header.revision for one in proclaims):
            equal(next(observed).kv.mod_revision, revision)


def check_any_authority_is_served():
    with running() as (cluster, _):
        endpoint = cluster.endpoints[0]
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


def check_every_api_follows_a_large_deletion_that_is_compacted_at_once():
    with running(int(os.environ.get("MEMBERS", "1"))) as (cluster, store), contextlib.ExitStack() as stack:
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
        command = [cluster.binaries / "swiftwater", "--endpoints", endpoint, "watch", store.prefix, "--from", str(last)]
        output = stack.enter_context(printing(cluster, *command))
        for opened in *(one.stream for one in [*streams, single]), native, lines, events:
            next(opened)
        eventually(output, "the command line watches")

        deleted = store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()), timeout=120).header
        peak = peak_mib(cluster)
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
        print(f"      {after.header.raft_term - deleted.raft_term} elections; watchers added {peak_mib(cluster) - peak} MiB to the peak")


def check_an_unread_compacted_revision_gives_way_to_new_writes():
    with running() as (_, store):
        def fill():
            return [store.put(b"%d" % number, bytes(1 << 20)) for number in range(40)][-1]

        fill()
        with Watches(store).create(**store.all(), prev_kv=True, fragment=True) as watches:
            watches.next()
            store.kv.DeleteRange(rpc.DeleteRangeRequest(**store.all()))
            store.kv.Compact(rpc.CompactionRequest(revision=fill()))
            time.sleep(1)
            with contextlib.suppress(grpc.RpcError):
                while True:
                    true(watches.next().fragment, "the member kept the whole revision")
            equal(watches.stream.code(), grpc.StatusCode.UNAVAILABLE)


def main():
    runner = Runner()
    for title, check in checks_of(sys.modules[__name__]):
        if all(word in title for word in sys.argv[2:]):
            runner.check(title, check)
    return runner.finish()


if __name__ == "__main__":
    sys.exit(main())
