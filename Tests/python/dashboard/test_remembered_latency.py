"""The latencies that a member remembers for the dashboard's chart."""

import contextlib

import httpx
import pytest
from etcd_services import Store, Watches
from expect import eventually
from swiftwater.v1 import kv_pb2, kv_pb2_grpc


@pytest.mark.cluster(members=1)
def test_long_lived_calls_are_not_requests_in_the_chart(cluster):
    member = cluster[0]
    store = Store(member.endpoint)

    def total(count):
        return sum(map(count, httpx.get(f"http://{member.endpoint}/v1/cluster/samples", timeout=60).json()["samples"]))

    def sampled_requests():
        """Makes one write, and waits until a sample has it."""
        writes = total(lambda sample: sample["writes"])
        store.put(b"k")
        eventually(lambda: total(lambda sample: sample["writes"]) > writes, "the write is sampled")
        return total(lambda sample: sum(sample["request"]))

    with contextlib.closing(store.channel):
        before = sampled_requests()
        for _ in range(20):
            native = kv_pb2_grpc.KVStub(store.channel).Watch(kv_pb2.WatchRequest(key=b"quiet"))
            next(native)
            native.cancel()
            etcd = Watches(store).create(key=b"quiet")
            etcd.next()
            etcd.stream.cancel()
            etcd.requests.put(None)
        # The two writes may be counted, but none of the watches.
        assert sampled_requests() - before <= 2
