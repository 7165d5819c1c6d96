"""Well-behaved watchers at a small member: very many of them, and on a slow link."""

import concurrent.futures
import contextlib
import os
import sys

import grpc
import pytest
from etcd import rpc_pb2 as rpc
from expect import eventually
from http2 import WATCH, Streams, framed
from process_memory import peak_mib
from rig import ROOT
from sized import Sized, puts
from work import gauge

pytestmark = pytest.mark.suite(seconds=60, needs_root=True)


def test_readers_on_a_slow_link_are_paced_and_none_is_reset(rig):
    settings = {"PYTHONPATH": os.pathsep.join(sys.path), "SWIFTWATER_BIN_DIR": rig.binaries}
    rig.run("unshare", "--net", sys.executable, ROOT / "Tests/python/overload/slow_link.py", env=settings, status=0, timeout=240)


def watch_all_it_admits(stack, member):
    """Ranges take more memory than keys. Connections with few watches may draw on the reserve."""
    def watch(streams, numbers):
        keys = (b"/k/%07d" % number for number in numbers)
        streams.ask(1, [framed(rpc.WatchRequest(create_request={"key": key, "range_end": key + b"~"})) for key in keys])

    connections = [stack.enter_context(contextlib.closing(Streams(member))) for _ in range(170)]
    for streams in connections:
        streams.open(1, WATCH)
    for first in range(0, 102_000, 1_000):
        watch(connections[0], range(first, first + 1_000))
    for number, streams in enumerate(connections[1:], 1):
        watch(streams, range(number * 200_000, number * 200_000 + 128))


def fill_to_quota(store):
    """A member that is short of memory may pace a lone writer to one request a second, so four write at once."""
    def write(first):
        store.kv.Txn(puts(b"full/", range(first, first + 100), 4_000), timeout=60)

    with pytest.raises(grpc.RpcError, match="space exceeded"), concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(0, 100_000, 100)))


@pytest.mark.parametrize("mebibytes, is_full_first, least", [(256, False, 120_000), (256, True, 100_000), (128, True, 16_384)])
def test_a_full_store_and_all_watches_that_it_admits_fit_a_small_member(mebibytes, is_full_first, least):
    with Sized(1, ["--memory", f"{mebibytes}MiB"]) as cluster, contextlib.ExitStack() as stack:
        member, store = cluster[0], cluster.stores[0]
        if is_full_first:
            fill_to_quota(store)
        watch_all_it_admits(stack, member)
        fill_to_quota(store)
        print(f"{gauge(member, 'watchers')} watches, {peak_mib(member)} MiB")
        assert peak_mib(member) <= mebibytes
        eventually(lambda: least <= gauge(member, "watchers") <= 120_000, "it admits enough watches")
