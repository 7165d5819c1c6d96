"""Reading the history has a price in every API, and large responses wait for room in the member."""

import base64
import concurrent.futures
import contextlib
import json
import random
import re

import httpx
import pytest
from etcd import rpc_pb2 as rpc
from etcd_services import Store
from expect import eventually
from member import Member
from members import Cluster
from process_memory import peak_mib
from swiftwater.v1 import kv_pb2 as pb
from work import gauge, longest_turn

SECONDS = 120


class History:
    """Keys with 16 versions each, so that the first is 15 deltas away from the last if they are similar."""

    def __init__(self, daemon, prefix, keys, size, is_similar):
        self.daemon, self.prefix, self.size = daemon, prefix, size
        self.keys = [prefix + b"%03d" % number for number in range(keys)]
        self.span = {"key": prefix, "range_end": prefix + b"z"}
        dice = random.Random(1)
        values = {key: dice.randbytes(size // 2).hex().encode() for key in self.keys}
        self.first, self.old = dict(values), 0
        with self.client() as client:
            for version in range(16):
                for key in self.keys:
                    revision = client.native.Set(pb.SetRequest(key=key, value={"data": values[key]}), timeout=SECONDS).revision
                    values[key] = values[key][:-2] + b"%02d" % version if is_similar else dice.randbytes(size // 2).hex().encode()
                if version == 0:
                    self.old = revision
            self.start = self.old - keys + 1
            self.end = client.native.Set(pb.SetRequest(key=self.keys[0], value={"data": b""}), timeout=SECONDS).revision
            self.end = client.native.Delete(pb.DeleteRequest(key=self.keys[0]), timeout=SECONDS).revision

    @contextlib.contextmanager
    def client(self):
        native, etcd = Member(self.daemon.endpoint), Store(self.daemon.endpoint)
        with native.channel, etcd.channel, httpx.Client(base_url=f"http://{self.daemon.endpoint}", timeout=SECONDS, verify=False) as web:
            yield Reader(self, native.kv, etcd, web)


class Reader:
    """Each method takes one path through the history, and returns the old values that it got."""

    def __init__(self, history, native, etcd, web):
        self.history, self.native, self.etcd, self.web = history, native, etcd, web
        self.key, self.prefix, self.old = history.keys[0], history.prefix, history.old

    def get(self):
        return [self.native.Get(pb.GetRequest(key=self.key, at_revision=self.old), timeout=SECONDS).value.data]

    def lengths(self, *more):
        ask = {"strlen": {"key": self.key, "at_revision": self.old}}
        lengths = [result.strlen.length for result in self.native.Gather(pb.GatherRequest(calls=[ask] * 20), timeout=SECONDS).results]
        lengths += [result.strlen.length for result in self.transact([ask] * 20, *more)]
        lengths.append(self.native.Strlen(pb.StrlenRequest(**ask["strlen"]), timeout=SECONDS).length)
        assert lengths == [self.history.size] * 41
        return []

    def transact(self, reads, *more):
        return self.native.Transact(pb.TransactRequest(operations=[*reads, *more]), timeout=SECONDS).results[: len(reads)]

    def gets(self, *more):
        reads = [{"get": {"key": key, "at_revision": self.old}} for key in self.history.keys]
        return [result.get.value.data for result in self.transact(reads, *more)]

    def names(self):
        replies = self.native.Keys(pb.KeysRequest(prefix=self.prefix, at_revision=self.old), timeout=SECONDS)
        assert [key for reply in replies for key in reply.keys] == self.history.keys
        return []

    def range(self, **more):
        replies = self.native.Range(pb.RangeRequest(prefix=self.prefix, at_revision=self.old, **more), timeout=SECONDS)
        return [entry.value.data for reply in replies for entry in reply.entries if entry.value.data]

    def watch(self, **more):
        call = self.native.Watch(pb.WatchRequest(from_revision=self.history.start, **more), timeout=SECONDS)
        values = []
        for reply in call:
            values += [change.value.data for change in reply.changes if change.version == 1]
            if reply.revision >= self.history.end:
                call.cancel()
                return values

    def progress(self, **keys):
        assert self.native.Progress(pb.ProgressRequest(after_revision=1, **keys), timeout=SECONDS).last_change == self.history.end
        return []

    def etcd_request(self, **more):
        return rpc.RangeRequest(**self.history.span, revision=self.old, **more)

    def etcd_range(self, **more):
        return [kv.value for kv in self.etcd.kv.Range(self.etcd_request(**more), timeout=SECONDS).kvs if kv.value]

    def etcd_stream(self, **more):
        replies = self.etcd.kv.RangeStream(self.etcd_request(**more), timeout=SECONDS)
        return [kv.value for reply in replies for kv in reply.range_response.kvs if kv.value]

    def etcd_txn(self, *writes, **more):
        request = rpc.TxnRequest(success=[{"request_range": self.etcd_request(**more)}, *writes])
        return [kv.value for kv in self.etcd.kv.Txn(request, timeout=SECONDS).responses[0].response_range.kvs if kv.value]

    def etcd_watch(self, **more):
        create = rpc.WatchCreateRequest(**self.history.span, start_revision=self.history.start, **more)
        call = self.etcd.watches.Watch(iter([rpc.WatchRequest(create_request=create)]), timeout=SECONDS)
        values = []
        for reply in call:
            values += [event.kv.value for event in reply.events if event.kv.version == 1]
            if reply.events and reply.events[-1].kv.mod_revision == self.history.end:
                call.cancel()
                return values

    def etcd_hash(self):
        self.etcd.maintenance.HashKV(rpc.HashKVRequest(revision=self.old), timeout=SECONDS)
        return []

    def post(self, path, **body):
        return self.web.post(path, json=body).raise_for_status().json()

    def json_read(self, name):
        value = self.post(f"/v1/kv/{name}", key=self.key.decode(), at_revision=self.old).get("value")
        return [value["data"].encode()] if value else []

    def json_range(self, **more):
        entries, page = [], {"more": True}
        while page["more"]:
            after = entries[-1]["key"] if entries else ""
            page = self.post("/v1/kv/range", prefix=self.prefix.decode(), at_revision=self.old, start_after=after, **more)
            entries += page["entries"]
        assert len(entries) == len(self.history.keys)
        return [entry["value"]["data"].encode() for entry in entries if "value" in entry]

    def json_watch(self, **more):
        values = []
        with self.web.stream("GET", "/v1/kv/watch", params={"key": self.key.decode(), "from": self.history.start, **more}) as response:
            for news in (json.loads(line[5:]) for line in response.iter_lines() if line.startswith("data:")):
                values += [change["value"]["data"].encode() for change in news["changes"] if change.get("version") == 1]
                if news["revision"] >= self.history.end:
                    return values

    def gateway_range(self, **more):
        span = {name: base64.b64encode(key).decode() for name, key in self.history.span.items()}
        return [
            base64.b64decode(kv["value"]) for kv in self.post("/v3/kv/range", **span, revision=self.old, **more)["kvs"] if "value" in kv
        ]


WRITE = {"delete": {"key": b"none"}}
ETCD_WRITE = {"request_delete_range": {"key": b"none"}}
BY_REVISION = {"sort_order": "DESCEND", "sort_target": "MOD"}
BY_VALUE = {"sort_order": "ASCEND", "sort_target": "VALUE"}
ONE, ALL = slice(1), slice(None)
# Paths that need no value.
FREE = {
    "lengths": lambda reader: reader.lengths(),
    "lengths in a write": lambda reader: reader.lengths(WRITE),
    "names": lambda reader: reader.names(),
    "keys only": lambda reader: reader.range(keys_only=True),
    "count": lambda reader: reader.range(count_only=True),
    "deletions of a key": lambda reader: reader.watch(key=reader.key, only="DELETES"),
    "deletions of a range": lambda reader: reader.watch(prefix=reader.prefix, only="DELETES"),
    "progress of a key": lambda reader: reader.progress(key=reader.key),
    "progress of a range": lambda reader: reader.progress(prefix=reader.prefix),
    "etcd keys only": lambda reader: reader.etcd_range(keys_only=True),
    "etcd sorted keys": lambda reader: reader.etcd_range(keys_only=True, **BY_REVISION),
    "etcd filter": lambda reader: reader.etcd_range(min_mod_revision=reader.history.end),
    "etcd count": lambda reader: reader.etcd_range(count_only=True),
    "etcd stream of keys": lambda reader: reader.etcd_stream(keys_only=True),
    "etcd keys in a write": lambda reader: reader.etcd_txn(ETCD_WRITE, keys_only=True),
    "etcd deletions": lambda reader: reader.etcd_watch(filters=["NOPUT"]),
    "JSON length": lambda reader: reader.json_read("strlen"),
    "JSON keys only": lambda reader: reader.json_range(keys_only=True),
    "JSON deletions": lambda reader: reader.json_watch(only="DELETE"),
    "gateway keys only": lambda reader: reader.gateway_range(keys_only=True),
}
# Paths that need values, and the first versions that they return.
PRICED = {
    "get": (ONE, lambda reader: reader.get()),
    "gets": (ALL, lambda reader: reader.gets()),
    "gets in a write": (ALL, lambda reader: reader.gets(WRITE)),
    "range": (ALL, lambda reader: reader.range()),
    "watch of a key": (ONE, lambda reader: reader.watch(key=reader.key, with_previous=True)),
    "watch of a range": (ALL, lambda reader: reader.watch(prefix=reader.prefix)),
    "etcd range": (ALL, lambda reader: reader.etcd_range()),
    "etcd first": (ONE, lambda reader: reader.etcd_range(limit=1)),
    "etcd sorted": (ALL, lambda reader: reader.etcd_range(**BY_REVISION)),
    "etcd sorted by value": (ALL, lambda reader: reader.etcd_range(**BY_VALUE)),
    "etcd stream": (ALL, lambda reader: reader.etcd_stream()),
    "etcd transaction": (ALL, lambda reader: reader.etcd_txn()),
    "etcd write": (ALL, lambda reader: reader.etcd_txn(ETCD_WRITE)),
    "etcd watch": (ALL, lambda reader: reader.etcd_watch(prev_kv=True)),
    "etcd hash": (slice(0), lambda reader: reader.etcd_hash()),
    "JSON get": (ONE, lambda reader: reader.json_read("get")),
    "JSON range": (ALL, lambda reader: reader.json_range()),
    "JSON watch": (ONE, lambda reader: reader.json_watch()),
    "gateway range": (ALL, lambda reader: reader.gateway_range()),
}


def take(reader, name):
    wanted, path = PRICED.get(name) or (slice(0), FREE[name])
    values = path(reader)
    assert sorted(values) == sorted(list(reader.history.first.values())[wanted]), name


@pytest.mark.parametrize("is_similar", [True, False], ids=["similar", "unrelated"])
# The larger values are too much for a turn, and go to other threads.
@pytest.mark.parametrize("size", [2_000, 100_000])
@pytest.mark.cluster(members=1)
def test_every_read_of_the_history_is_charged_for_what_it_rebuilds(cluster, size, is_similar):
    history = History(cluster[0], b"/p/", 4, size, is_similar)

    with history.client() as reader:
        before = 0
        for name in FREE | PRICED:
            take(reader, name)
            counts = dict(re.findall(r"^swiftwater_history_(\w+)_bytes_total (\d+)$", reader.web.get("/metrics").text, re.M))
            rebuilt = int(counts["rebuilt"])
            assert rebuilt == int(counts["charged"]), name
            assert (rebuilt > before) == (is_similar and name in PRICED), name
            before = rebuilt


def test_a_small_leader_keeps_its_memory_and_its_term_beside_sixteen_readers():
    with Cluster(3, ["--memory", "256MiB"], failover=True) as cluster:
        history = History(cluster.leader(), b"/p/", 8, 500_000, is_similar=True)
        leader = history.daemon = cluster.leader()
        term = leader.status().term
        names = list(FREE | PRICED)

        def read(number):
            with history.client() as reader:
                for name in ("etcd range", "gets", *names[number::16]):
                    take(reader, name)

        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(read, range(16)))
        status = leader.status()
        assert (status.term, status.compacted_revision <= history.start) == (term, True)
        assert peak_mib(leader) <= 256
        assert longest_turn(leader) < 100


@pytest.mark.parametrize("path", ["etcd_range", "range", "gets"])
@pytest.mark.cluster(members=1, flags=["--memory", "256MiB"])
def test_a_burst_of_large_reads_costs_no_client_its_connection(cluster, path):
    history = History(cluster[0], b"/p/", 8, 500_000, is_similar=True)
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(80) as pool:
        readers = [stack.enter_context(history.client()) for _ in range(80)]
        for reader in readers:
            reader.old = history.end - 2
        assert set(pool.map(lambda reader: len(getattr(reader, path)()), readers)) == {8}
    eventually(lambda: gauge(cluster[0], 'ledger_used{account="outbound_bytes"}') < 1 << 20, "the responses are gone")
    assert gauge(cluster[0], 'ledger_refusals_total{account="outbound_bytes"}') == 0
