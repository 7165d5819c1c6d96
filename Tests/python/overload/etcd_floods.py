"""What the tests with hostile clients of etcd's API share."""

from etcd import rpc_pb2 as rpc
from http2 import call, greet
from raw_protobuf import field

KEYS = 50_000


def fill(store, value):
    for first in range(0, KEYS, 125):
        store.put_all([b"%05d" % number for number in range(first, first + 125)], value)


def overwrite(store, megabytes):
    """Compacts too, so that only readers keep the old values."""
    revisions = [store.put(b"%d" % number, bytes(1 << 20)) for number in range(megabytes)]
    store.kv.Compact(rpc.CompactionRequest(revision=revisions[-1]))


def flood(cluster, path, request, count):
    return greet(cluster[0], b"".join(call(2 * n + 1, path, request) for n in range(count)))


def append_item(store, key, item):
    store.channel.unary_unary("/swiftwater.v1.KV/Append")(field(1, key) + field(3, item), timeout=60)
