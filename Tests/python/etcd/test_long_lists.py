"""Lists that a client reads slowly while others write."""

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from etcd import rpc_pb2_grpc as stubs
from expect import equal, true
from sized import Sized, fill
from work import calls_ended

pytestmark = pytest.mark.suite(seconds=40, io_threads=2)

KEYS, SIZE = 12_000, 4096


@pytest.fixture
def cluster():
    with Sized(1, ["--memory", "256MiB"]) as cluster:
        yield cluster


@pytest.fixture
def store(cluster):
    fill(cluster.stores[0], b"pods/", KEYS, SIZE)
    return cluster.stores[0]


@pytest.fixture
def open_stream(cluster, store):
    """The client's window stays small, so the member notices each read."""
    with grpc.insecure_channel(cluster.endpoints[0], [("grpc.http2.bdp_probe", 0)]) as channel:
        def start():
            stream = stubs.KVStub(channel).RangeStream(rpc.RangeRequest(**store.all(b"pods/")))
            return stream, list(next(stream).range_response.kvs)
        yield start


def read_a_little(streams):
    """A member resets a stream that stays unread for a minute, and the writes may take longer than that."""
    for stream, pairs in streams:
        pairs += next(stream).range_response.kvs


@pytest.mark.parametrize("history", ["0", "1GiB"])
def test_a_stream_shows_one_revision_whatever_is_written_meanwhile(cluster, store, open_stream, history):
    cluster.cli("history", "--bytes", history)
    revision = store.put(b"other")
    streams = [open_stream() for _ in range(3)]
    for number in range(450):
        store.put(b"other" if number < 400 else b"pods/%07d" % (KEYS - 1), bytes(1 << 20))
        if number % 25 == 0:
            read_a_little(streams)
    store.delete(b"pods/%07d" % (KEYS - 2))
    store.put(b"pods/new")
    equal(calls_ended(cluster[0], "/etcdserverpb.KV/RangeStream"), 0)
    for stream, pairs in streams:
        responses = [response.range_response for response in stream]
        pairs += [pair for response in responses for pair in response.kvs]
        equal([(pair.key, len(pair.value)) for pair in pairs], [(b"/pods/%07d" % number, SIZE) for number in range(KEYS)])
        equal((responses[-1].header.revision, responses[-1].count, responses[-1].more), (revision, KEYS, False))


@pytest.mark.parametrize("is_past", [False, True])
def test_a_long_range_and_a_stream_agree_with_pages(store, is_past):
    revision = store.put(b"other")
    if is_past:
        store.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"/pods/0001000", range_end=b"/pods/0002000"))
    for more in {}, {"limit": 11_000}, {"keys_only": True}, {"count_only": True}, {"limit": KEYS}:
        compare(store, revision, more)


def compare(store, revision, more):
    request = rpc.RangeRequest(**store.all(b"pods/"), revision=revision, **more)
    whole, merged = store.kv.Range(request, timeout=60), rpc.RangeResponse()
    for response in store.kv.RangeStream(request, timeout=60):
        merged.MergeFrom(response.range_response)
    true(merged == whole, "the stream differs from the range")
    expected = 0 if "count_only" in more else more.get("limit", KEYS)
    equal((len(whole.kvs), whole.count, whole.more), (expected, KEYS, 0 < expected < KEYS))
    page = rpc.RangeRequest(key=b"/pods/0001500", range_end=b"/pods0", revision=revision, **(more | {"limit": 100}))
    true(list(whole.kvs[1500:1600]) == list(store.kv.Range(page, timeout=60).kvs), "a page differs from the range")


def test_a_stream_that_keeps_too_much_can_be_retried(store, open_stream):
    streams = []
    with pytest.raises(grpc.RpcError, match="do not fit in --memory") as failure:
        for _ in range(6):
            streams.append(open_stream())
            fill(store, b"pods/", KEYS, SIZE)
            read_a_little(streams)
        for stream, _ in streams:
            list(stream)
    equal(failure.value.code(), grpc.StatusCode.UNAVAILABLE)
    stream, pairs = open_stream()
    equal(len(pairs) + sum(len(response.range_response.kvs) for response in stream), KEYS)
